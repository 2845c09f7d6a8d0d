// Starts the page.

import {startCluster} from "./cluster.js";
import {$, show} from "./format.js";
import {startKeys} from "./keys.js";
import {startLeases} from "./leases.js";
import {startProxy} from "./proxy.js";
import {startServices} from "./services.js";
import {startSession} from "./session.js";
import {startTraffic} from "./traffic.js";
import {startUsage} from "./usage.js";
import {startValue} from "./value.js";
import {isProxy, startViews} from "./views.js";

function setTheme(theme) {
  if (theme === "system") delete document.documentElement.dataset.theme;
  else document.documentElement.dataset.theme = theme;
  show("theme", `Theme: ${theme}`);
}

function startPage() {
  show("role", isProxy ? "proxy" : "member");
  show("host", location.host);
  const themes = ["system", "light", "dark"];
  let theme = 0;
  $("theme").addEventListener("click", () => setTheme(themes[theme = (theme + 1) % themes.length]));
  for (const start of [startSession, startCluster, startTraffic, startServices, startKeys, startValue, startLeases, startUsage, startProxy]) start();
  startViews();
}

startPage();
