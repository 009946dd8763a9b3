#!/usr/bin/python3
"""Succeeds if the server considers itself the leader of the stream: primary.py IP ID"""
import json
import sys
import urllib.request

without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
with without_proxy.open(f"http://{sys.argv[1]}:8222/jsz?streams=true", timeout=1.0) as answer:
    accounts = json.load(answer).get("account_details", [])
leaders = [stream["cluster"].get("leader") for account in accounts for stream in account.get("stream_detail", [])]
sys.exit(0 if leaders == [sys.argv[2]] else 1)
