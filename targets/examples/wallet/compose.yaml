# A small stack with a bug that its tests do not show by themselves.
# In this folder, run: ordeal test -- python3 test_wallet.py
services:
  api:
    image: python:3-slim
    command: python3 /api.py
    volumes: [./api.py:/api.py:ro]
    ports: ["8000:8000"]
    depends_on: [redis]
  redis:
    image: redis:7
    command: redis-server
