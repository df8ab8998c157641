"""Expensive requests for every route and gRPC method, and what it takes to send them to nodes.

test_overload_shapes.py runs the short form, and bench/overload/run the long one.
"""
