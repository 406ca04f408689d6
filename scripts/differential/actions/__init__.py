"""The steps of a case.  Each is a function that takes a Client and draws from Client.random.

An action returns only when the background work that it caused is complete.
"""
