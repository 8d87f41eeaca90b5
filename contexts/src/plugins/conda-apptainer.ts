import { LOGIN_TOOLS_FOLDER } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Origin, Resource } from '../resources/resource.ts'
import { renderToolInstall, USE_MIRRORS } from './conda-tool-script.ts'
import { EXPORT_PROXY } from './proxy-script.ts'

const SCRIPT = '/usr/local/sbin/muster-install-apptainer'
const PREFIX = '/opt/muster-apptainer'
/** Where Apptainer's own packages put it, and where HTCondor looks. A package that is installed later replaces it. */
const PROGRAM = '/usr/bin/apptainer'

/** Plans conda-forge's Apptainer, which has no setuid program. A machine that has an Apptainer is left alone. */
export function planCondaApptainer(facts: InstanceFacts, origin: Origin): readonly Resource[] {
  const content = new TextEncoder().encode(renderScript(facts))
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

function renderScript(facts: InstanceFacts): string {
  return `#!/bin/sh
set -e
case $(readlink -f "$(command -v apptainer)") in
  '' | ${LOGIN_TOOLS_FOLDER}/*) ;;
  *) [ -d ${PREFIX} ] || exit 0 ;;
esac
umask 022
${EXPORT_PROXY}
${USE_MIRRORS}
prefix=${PREFIX}
${renderToolInstall('apptainer', facts)}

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
