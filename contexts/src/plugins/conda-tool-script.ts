import { micromambaUrls } from '../distributions/pinned-tools.ts'
import { TOOL_PINS } from '../distributions/tool-pins.ts'
import { MIRRORS_FILE } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'

/** Shell commands that set `host` to the cluster's conda mirror, if it has one, and export its proxy. */
export const USE_MIRRORS = `mirror() { sed -n "s|/*$||; s/^$1=//p" ${MIRRORS_FILE} 2>/dev/null || true; }
host=$(mirror conda) proxy=$(mirror proxy) direct=$(mirror no_proxy)
[ -z "$proxy" ] || export http_proxy="$proxy" https_proxy="$proxy" no_proxy="localhost,127.0.0.1\${direct:+,$direct}"`

/** Takes a checksum and URLs, and unpacks micromamba. Stock images may lack curl or bzip2, but cloud-init needs Python. */
const FETCH_MICROMAMBA = `import hashlib, io, sys, tarfile, urllib.request as http
for url in sys.argv[2:]:
    try:
        data = http.urlopen(http.Request(url, headers={"User-Agent": "muster"}), timeout=60).read(2 ** 26)
    except OSError as error:
        print(url, error, file=sys.stderr)
        continue
    if hashlib.sha256(data).hexdigest() != sys.argv[1]:
        sys.exit(url + " does not match its checksum")
    tarfile.open(fileobj=io.BytesIO(data)).extract("bin/micromamba")
    sys.exit()
sys.exit("Cannot download micromamba. Check the network, or set a conda mirror or a proxy.")`

/** Renders a subshell that installs a pinned tool into `$prefix`, and replaces what is there. It needs `USE_MIRRORS` and `set -e`. */
export function renderToolInstall(tool: 'apptainer' | 'conda', facts: Pick<InstanceFacts, 'architecture'>): string {
  const architecture = /^(arm64|aarch64)$/.test(facts.architecture) ? 'aarch64' : 'x86_64'
  const pins: readonly string[] = TOOL_PINS[architecture][tool]
  const [archive, checksum] = TOOL_PINS[architecture].micromamba[0].split('#')
  const packages = pins.length === 0 ? [tool] : ['@EXPLICIT', ...pins.map((pin) => `$host/conda-forge/${pin}`)]
  return `(
rm -rf "$prefix" "$prefix.work"
mkdir -m 700 "$prefix.work"
trap 'cd /; rm -rf "$prefix.work" || true' EXIT
cd "$prefix.work"
export HOME="$PWD" MAMBA_ROOT_PREFIX="$PWD/mamba" PATH="/usr/bin:/bin:$PATH"
unset PYTHONHOME PYTHONPATH
set -- ${micromambaUrls(architecture).join(' ')}
[ -z "$host" ] || set -- "$host/conda-forge/${archive}"
python3 -W ignore -Ic '${FETCH_MICROMAMBA}' ${checksum} "$@"
[ -n "$host" ] || host=$(bin/micromamba config list channel_alias --all | sed -n 's|/*$||; s/^channel_alias: //p')
cat >packages.txt <<END
${packages.join('\n')}
END
bin/micromamba create --yes --quiet --no-pyc --override-channels --channel "$host/conda-forge" --prefix "$prefix" --file packages.txt
)`
}
