import { defineScenario } from '../scenario/scenario.ts'
import { CLUSTER_RIG } from './steps/cluster-rig.ts'

/*
 * A day on the cluster that we ship, from a laptop that has only the packed CLI and a credential for LXD. Ada starts it
 * with no option but the cloud, and Emmy, an ordinary user, works on it over ssh. Then it comes back on two clouds behind NAT.
 *
 * Unprivileged containers cannot mount NFS, so on two clouds /home is a folder that both have already mounted. The
 * `real-kernel` test covers NFS.
 */
await defineScenario('working-day', CLUSTER_RIG, [import.meta.resolve('./steps/daily-work.ts')])
