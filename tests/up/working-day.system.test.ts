import { isVariant } from '../run/variant.ts'
import { defineScenario } from '../scenario/scenario.ts'
import { defineStrictRig } from './steps/strict-rig.ts'

/*
 * A day on the cluster that we ship, from a laptop that has only the packed CLI and a credential for LXD. The site
 * passes only ssh, through a jump host, and its image has a firewall. Ada starts the cluster with its defaults and runs
 * workflows and MPI, and Emmy, an ordinary user, works on it over ssh. Then it comes back on two clouds behind NAT.
 *
 * Unprivileged containers cannot mount NFS, so on two clouds /home is a folder that both have already mounted. The
 * `real-kernel` test covers NFS.
 */
// These steps do not depend on the firewall.
const once = isVariant('firewalld') ? [] : ['./steps/diagnosis.ts', './steps/examples.ts']
await defineScenario('working-day', defineStrictRig(isVariant('firewalld') ? 'firewalld' : 'ufw'), [
  import.meta.resolve('./steps/daily-work.ts'),
  import.meta.resolve('./steps/access.ts'),
  ...once.map((path) => import.meta.resolve(path)),
  import.meta.resolve('./steps/second-cloud.ts'),
])
