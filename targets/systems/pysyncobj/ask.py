#!/usr/bin/python3
"""Succeeds if a node answers a request with 200: ask.py METHOD ADDRESS PATH"""

import sys
from http.client import OK, HTTPConnection

method, address, path = sys.argv[1:]
connection = HTTPConnection(address, timeout=1.0)
connection.request(method, path)
sys.exit(connection.getresponse().status != OK)
