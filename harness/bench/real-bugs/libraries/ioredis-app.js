// Stores each new identifier in the Redis that Sentinel names: ioredis-app.js SENTINEL,SENTINEL,…
const { randomUUID } = require("crypto");
const Redis = require("ioredis");
const serve = require("./serve");

const sentinels = process.argv[2].split(",").map((host) => ({ host, port: 26379 }));
const redis = new Redis({ sentinels, name: "main", failoverDetector: true });
redis.on("error", (error) => console.error(String(error)));

serve(async () => {
  const value = randomUUID();
  await redis.set("last", value);
  return { type: "ok", value };
});
