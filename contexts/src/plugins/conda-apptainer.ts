import { micromambaUrls } from '../distributions/pinned-tools.ts'
import { TOOL_PINS } from '../distributions/tool-pins.ts'
import { MIRRORS_FILE } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Origin, Resource } from '../resources/resource.ts'
import { EXPORT_PROXY } from './proxy-script.ts'

const SCRIPT = '/usr/local/sbin/muster-install-apptainer'
const PREFIX = '/opt/muster-apptainer'
/** Where Apptainer's own packages put it, and where HTCondor looks. A package that is installed later replaces it. */
const PROGRAM = '/usr/bin/apptainer'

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

/** Plans conda-forge's Apptainer, which has no setuid program. A machine that has an Apptainer is left alone. */
export function planCondaApptainer({ architecture }: InstanceFacts, origin: Origin): readonly Resource[] {
  const content = new TextEncoder().encode(renderScript(/^(arm64|aarch64)$/.test(architecture) ? 'aarch64' : 'x86_64'))
  return [
    { kind: 'file', path: SCRIPT, content, mode: 0o755, owner: {}, origin },
    {
      kind: 'command',
      name: 'install-apptainer',
      argv: ['/bin/sh', SCRIPT],
      completion: { creates: '/etc/apptainer/apptainer.conf' },
      timeoutSeconds: 1800,
      onFailure: 'continue',
      origin,
    },
  ]
}

function renderScript(architecture: keyof typeof TOOL_PINS): string {
  const { micromamba, apptainer } = TOOL_PINS[architecture]
  const [archive, checksum] = micromamba[0].split('#')
  const packages =
    apptainer.length === 0 ? ['apptainer'] : ['@EXPLICIT', ...apptainer.map((pin) => `$host/conda-forge/${pin}`)]
  return `#!/bin/sh
set -e
[ -d ${PREFIX} ] || ! command -v apptainer || exit 0
umask 022
${EXPORT_PROXY}
mirror() { sed -n "s|/*$||; s/^$1=//p" ${MIRRORS_FILE} 2>/dev/null || true; }
host=$(mirror conda) proxy=$(mirror proxy) direct=$(mirror no_proxy)
[ -z "$proxy" ] || export http_proxy="$proxy" https_proxy="$proxy" no_proxy="$direct"

rm -rf ${PREFIX} ${PREFIX}.work
mkdir -m 700 ${PREFIX}.work
trap 'rm -rf ${PREFIX}.work' EXIT
cd ${PREFIX}.work
export HOME="$PWD" MAMBA_ROOT_PREFIX="$PWD/mamba"
set -- ${micromambaUrls(architecture).join(' ')}
[ -z "$host" ] || set -- "$host/conda-forge/${archive}"
python3 -Ic '${FETCH_MICROMAMBA}' ${checksum} "$@"
[ -n "$host" ] || host=$(bin/micromamba config list channel_alias --all | sed -n 's|/*$||; s/^channel_alias: //p')
cat >packages.txt <<END
${packages.join('\n')}
END
bin/micromamba create --yes --quiet --override-channels --channel "$host/conda-forge" --prefix ${PREFIX} --file packages.txt

# Apptainer finds its helpers, such as squashfuse, through the search path.
install /dev/stdin ${PROGRAM} <<'END'
#!/bin/sh
PATH=$PATH:${PREFIX}/bin exec ${PREFIX}/bin/apptainer "$@"
END
[ -e /usr/bin/singularity ] || ln -sf apptainer /usr/bin/singularity
sync -f ${PREFIX}
ln -sfT ${PREFIX}/etc/apptainer /etc/apptainer
`
}
