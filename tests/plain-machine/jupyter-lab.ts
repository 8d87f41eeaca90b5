/** A stand-in that serves its folder, with the one route that the CLI probes, and announces its port as JupyterLab does. */
export const JUPYTER_LAB = `#!/usr/bin/python3
import http.server, json, os
for name in ("api", "api.txt"): open(name, "w").write("from the machine")
server = http.server.HTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
with open(os.environ["JUPYTER_RUNTIME_DIR"] + "/jpserver-1.json", "w") as file:
    json.dump({"port": server.server_port}, file)
server.serve_forever()`
