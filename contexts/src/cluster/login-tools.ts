import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { digestText } from '../context/digest.ts'
import { renderToolInstall, USE_MIRRORS } from '../plugins/conda-tool-script.ts'
import { LOGIN_TOOLS_FOLDER, CLUSTER_ORIGIN as origin } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { addressOf, type Resource } from '../resources/resource.ts'

/*
 * Workflow managers expect a site to have conda and Apptainer. These stand-ins install them into the user's home on first
 * use, so that they need no root and delay no boot. It must be the real conda, at one path on all machines: Snakemake and
 * Nextflow take `conda_prefix` from `conda info --json`, and their jobs source `bin/activate` below it.
 */

type LoginTool = 'conda' | 'apptainer'

const LINKED_FILE = `${LOGIN_TOOLS_FOLDER}/linked`

/** What the image or the context has installed stays. Older pipelines call Apptainer by its former name. */
const LINK_COMMANDS = `link() { command -v "$1" >/dev/null || ln -sfT "${LOGIN_TOOLS_FOLDER}/$2" "/usr/local/bin/$1"; }
mkdir -p /usr/local/bin
link conda conda
link apptainer apptainer
link singularity apptainer
touch ${LINKED_FILE}`

/** The settings are in a file, because a shell that has activated an environment calls conda directly. */
const START_CONDA = `settings="channels: [conda-forge]
channel_priority: strict
envs_dirs: [~/.conda/envs]
notify_outdated_conda: false\${host:+
channel_alias: $host}"
if [ "$(cat "$prefix/condarc" 2>/dev/null)" != "$settings" ] && new=$(mktemp "$prefix/condarc.XXXXXX"); then
  echo "$settings" >"$new" && mv "$new" "$prefix/condarc"
fi
exec "$prefix/bin/conda" "$@"`

/** Apptainer finds its helpers, such as squashfuse, through the search path. */
const START_APPTAINER = 'PATH=$PATH:$prefix/bin exec "$prefix/bin/apptainer" "$@"'

/** Plans the commands `conda`, `apptainer` and `singularity` for a cluster with a shared home. */
export function planLoginTools({ home, users }: MachineSetup, facts: InstanceFacts): readonly Resource[] {
  if (home === undefined || users === undefined) return []
  const standIns = (['conda', 'apptainer'] as const).map((tool): Resource => {
    const content = new TextEncoder().encode(renderStandIn(tool, facts))
    return { kind: 'file', path: `${LOGIN_TOOLS_FOLDER}/${tool}`, content, mode: 0o755, owner: {}, origin }
  })
  return [
    ...standIns,
    {
      kind: 'command',
      name: 'login-tools',
      argv: ['/bin/sh', '-ec', LINK_COMMANDS],
      completion: { creates: LINKED_FILE },
      timeoutSeconds: 60,
      onFailure: 'continue',
      stage: 'late',
      needs: standIns.map(addressOf),
      origin,
    },
  ]
}

/** Renders a stand-in. It leaves standard input and output to the tool, whose callers parse them. */
export function renderStandIn(tool: LoginTool, facts: Pick<InstanceFacts, 'architecture'>): string {
  const install = renderToolInstall(tool, facts)
  // `conda init` records conda's path, and conda can update itself. Apptainer follows the pins.
  const folder = tool === 'conda' ? tool : `${tool}-${digestText(install).slice(0, 8)}`
  return `#!/bin/sh
set -ef
# Any real installation comes first.
IFS=:
for folder in $PATH; do
  other=$folder/\${0##*/}
  # The stand-ins of "muster run" would call this one again.
  case $other in */software/first/*) continue ;; /*) ;; *) continue ;; esac
  if [ -f "$other" ] && [ -x "$other" ] && ! [ "$other" -ef "$0" ]; then exec "$other" "$@"; fi
done
unset IFS

${USE_MIRRORS}
# A job may have no HOME.
tools=\${HOME:-$(getent passwd "$(id -u)" | cut -d: -f6)}/.local/share/muster/$(uname -m)
prefix=$tools/${folder}
if [ ! -e "$prefix/.complete" ]; then
  mkdir -p "$tools"
  {
    flock 9
    if [ ! -e "$prefix/.complete" ]; then
      echo "Installing ${tool} in $prefix. This happens only once."
      trap 'echo "${tool} was not installed. Check the network and the space in your home, and try again." >&2' EXIT
      ${install}
      sync -f "$prefix"
      touch "$prefix/.complete"
      trap - EXIT
    fi
  } 9>"$prefix.lock" </dev/null >&2
fi
${tool === 'conda' ? START_CONDA : START_APPTAINER}
`
}
