// A candidate that hands out identifiers while it leads: etcd3-app.js ETCD NAME
const { randomUUID } = require("crypto");
const { Etcd3 } = require("etcd3");
const serve = require("./serve");

const LEASE_S = 3;
const [host, name] = process.argv.slice(2);
const election = new Etcd3({ hosts: `${host}:2379` }).election("app", LEASE_S);
let isLeader = false;

function campaign() {
  const current = election.campaign(name);
  let hasEnded = false;
  current.on("elected", () => {
    if (hasEnded) return;
    isLeader = true;
    console.log("elected");
  });
  current.on("error", (error) => {
    if (hasEnded) return;
    hasEnded = true;
    isLeader = false;
    console.log(`resigned: ${error}`);
    current.resign().catch(() => {});
    setTimeout(campaign, 500);
  });
}

// The library rejects promises of its own when etcd is away.
process.on("unhandledRejection", (error) => console.log(`rejected: ${error}`));
campaign();
serve(
  async () => (isLeader ? { type: "ok", value: randomUUID() } : { type: "fail", error: "not the leader" }),
  () => isLeader,
);
