// Uses the TypeScript client that openapi_test.py generates beside this file. Arguments: URL TOKEN LEASE.

import {Configuration, KVApi, KeyApi, RegistrationApi, ReportsApi, WatchApi} from "./generator";

declare const process: {argv: string[]};
const [basePath, accessToken, lease] = process.argv.slice(2);
const config = new Configuration({basePath, accessToken});
const reports = new ReportsApi(config), registration = new RegistrationApi(config);

async function waitForState(state: string | undefined) {
  for (let attempt = 0; attempt < 300; attempt += 1) {
    const instance = (await reports.listServices({service: "web"})).instances?.[0];
    if (instance?.state === state) return instance;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Error(`the service did not become ${state}`);
}

async function useKeys() {
  const keys = new KeyApi(config);
  await keys.putKey({key: "a", lease, body: new Blob(["value"])});
  const pair = (await new KVApi(config).range({rangeRequest: {key: btoa("a")}})).kvs![0];
  const value = await keys.getKey({key: "a", revision: pair.modRevision});
  const watched = await new WatchApi(config).pollWatch({key: "a", startRevision: pair.modRevision});
  console.log(pair.lease, await value.text(), watched?.result?.events?.[0].kv?.lease);
}

async function useServices() {
  const web = {name: "web", instance: "a"};
  await registration.addService({serviceDeclaration: {...web, port: 80, removeAfter: "1h", checks: [{ttl: "1h"}]}});
  await registration.failCheck({...web, reason: "starting"});
  await waitForState("failing");
  await registration.passCheck(web);
  await waitForState("healthy");
  console.log((await reports.listServiceTargets({service: "web"}))[0].labels?.name, (await reports.listHostTargets())[0].labels?.group);
  await registration.drainService({...web, reason: "deployment"});
  console.log((await waitForState("drained"))?.reason);
  await registration.resumeService(web);
  await waitForState("healthy");
  await registration.drainHost({until: "restart", reason: "reboot"});
  console.log((await waitForState("drained"))?.reason);
  await registration.resumeHost();
  await waitForState("healthy");
  await registration.removeService(web);
  await waitForState(undefined);
}

useKeys().then(useServices);
