/** Django with its ORM and requests, under Gunicorn's threads, in a virtual environment of its own. */

import { delimiter, join } from "node:path";
import { needsCommand } from "../../harness/needs.ts";
import { built, packageRoot, stackFile, type Stack } from "../stack.ts";

const INSTALL = "python3 -m venv venv && venv/bin/python -m pip install --quiet --requirement requirements.txt";

export const django: Stack = {
  name: "django",
  title: "Django",
  needs: [
    needsCommand(["python3", "-c", "import ensurepip, sys; assert sys.version_info >= (3, 15)"], "install Python 3.15"),
  ],
  command: async (stage, { port }) => {
    const folder = await built(stage, "django", stackFile("django"), ["requirements.txt"], ["sh", "-c", INSTALL]);
    const path = [join(packageRoot, "python", "src"), stackFile("django")].join(delimiter);
    const python = ["env", `PYTHONPATH=${path}`, join(folder, "venv", "bin", "python"), "-B"];
    const server = ["--threads", "32", "--keep-alive", "600", "--no-control-socket", "--bind", `127.0.0.1:${port}`];
    return [...python, "-m", "gunicorn", ...server, "shop"];
  },
  callsDirectly: true,
};
