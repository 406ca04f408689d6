"""Builds and parses record batches with kafka-python."""

from kafka.record import default_records  # type: ignore[import-untyped]

from lib.kafka_codec import Message

HEADER = default_records.DefaultRecordBatch.HEADER_STRUCT
HEADER_FIELDS = ("BaseOffset", "Length", "LeaderEpoch", "Magic", "Crc", "Attributes",
                 "LastOffsetDelta", "BaseTimestamp", "MaxTimestamp", "ProducerId", "ProducerEpoch",
                 "BaseSequence", "RecordCount")
LENGTH_END = 12  # The length of a batch counts the bytes from this position on.
PRODUCER_FIELDS = slice(43, 61)  # The producer id, epoch, base sequence and record count.
GZIP, TRANSACTIONAL, CONTROL = 1, 16, 32  # These are bits of a batch's attributes.


def build(records: list[Message], attributes: int = 0, producer: int = -1, epoch: int = -1,
          sequence: int = -1) -> bytes:
    builder = default_records.DefaultRecordBatchBuilder(
        2, attributes & GZIP, attributes & TRANSACTIONAL, producer, epoch, sequence, 1 << 20)
    for offset, record in enumerate(records):
        builder.append(offset, record["Timestamp"], record["Key"], record["Value"],
                       record.get("Headers", []))
    return bytes(builder.build())


def parse(data: bytes) -> list[Message]:
    """Returns the complete batches.  The protocol lets a response end with a partial batch."""
    batches = []
    while len(data) >= HEADER.size:
        header = dict(zip(HEADER_FIELDS, HEADER.unpack_from(data)))
        size = LENGTH_END + header["Length"]
        if size > len(data):
            break
        batch, data = default_records.DefaultRecordBatch(data[:size]), data[size:]
        # The timestamps differ between the clusters, so checksums are validated, not compared.
        header["Crc"] = batch.validate_crc()
        header["Records"] = [
            dict(Offset=record.offset, Timestamp=record.timestamp, Key=record.key,
                 Value=record.value, Headers=repr(record.headers)) for record in batch]
        for marker in header["Records"] if header["Attributes"] & CONTROL else []:
            marker |= dict(Value=marker["Value"][:2], CoordinatorEpoch=marker["Value"][2:])
        batches.append(header)
    return batches


def consumed(batches: list[Message], aborted: list[Message]) -> list[Message]:
    """Returns the records that a consumer delivers, given the aborted transactions of a fetch."""
    pending = sorted((entry["FirstOffset"], entry["ProducerId"]) for entry in aborted)
    skipped = set()
    delivered = []
    for batch in batches:
        while pending and pending[0][0] <= batch["BaseOffset"] + batch["LastOffsetDelta"]:
            skipped.add(pending.pop(0)[1])
        if batch["Attributes"] & CONTROL:
            if any(marker["Key"] == bytes(4) for marker in batch["Records"]):  # An abort marker.
                skipped.discard(batch["ProducerId"])
        elif not (batch["Attributes"] & TRANSACTIONAL and batch["ProducerId"] in skipped):
            delivered += [dict(record, LeaderEpoch=batch["LeaderEpoch"])
                          for record in batch["Records"]]
    return delivered
