"""The business core of `inventory` on FastAPI, with the framework's own validation, errors and redirects."""

from typing import Any

from fastapi import Depends, FastAPI, Header, HTTPException, Path
from pydantic import BaseModel, Field


async def authorize(authorization: str = Header("")) -> None:
    if authorization != "Bearer opensesame":
        raise HTTPException(401, f"`{authorization}` is not the token")


class Movement(BaseModel):
    request_id: str = Field(min_length=1, max_length=128)
    delta: int = Field(ge=-(10**9), le=10**9)


class Count(BaseModel):
    request_id: str = Field(min_length=1, max_length=128)
    level: int = Field(ge=0, le=10**9)


app = FastAPI(dependencies=[Depends(authorize)])
levels: dict[str, int] = {}
receipts: dict[tuple[str, str], tuple[BaseModel, int]] = {}


def update(sku: str, request: Movement | Count, level: int) -> dict[str, Any]:
    if (sku, request.request_id) not in receipts:
        levels[sku] = level
        receipts[sku, request.request_id] = request, level
    first, level = receipts[sku, request.request_id]
    if first != request:
        raise HTTPException(409, "the request id is taken")
    return {"level": level}


@app.get("/stock/{sku}")
async def stock(sku: str = Path(max_length=128)) -> dict[str, Any]:
    return {"level": levels.get(sku, 0)}


# The framework redirects the contract's path to this one.
@app.post("/stock/{sku}/movements/")
async def move(body: Movement, sku: str = Path(max_length=128)) -> dict[str, Any]:
    return update(sku, body, levels.get(sku, 0) + body.delta)


@app.put("/stock/{sku}/count")
async def count(body: Count, sku: str = Path(max_length=128)) -> dict[str, Any]:
    return update(sku, body, body.level)
