import { findLayout } from '../../distributions/distributions.ts'
import { planPorts } from '../../resources/cluster-setup.ts'
import type { Resource } from '../../resources/resource.ts'
import { defineContextPlugin } from '../plugin.ts'
import { checkSoftware, withSoftware } from '../software.ts'
import { planBuildTools } from './build-tools.ts'
import { planHead } from './head.ts'
import { ORIGIN, PORTS, SPOOL_FOLDER, SRUN_PORTS } from './layout.ts'
import { planMunge } from './munge.ts'
import { decodeSettings, type SlurmSettings, schema } from './settings.ts'
import { planWorker } from './worker.ts'

/** UID and GID of the account `slurm` in Debian's packages. They must be the same on all machines of a cluster. */
const SLURM_ID = 64030

/** The `[slurm]` plugin. Workers are dynamic nodes, so the head needs no list of them. */
export const slurmPlugin = defineContextPlugin<SlurmSettings>({
  name: 'slurm',
  section: 'slurm',
  title: 'Slurm cluster',
  schema,
  decode: decodeSettings,
  check: ({ settings, facts, span }) => checkSoftware(`slurm-${settings.role}`, facts, span),
  plan: ({ settings, facts }) => [
    ...(findLayout(facts.os)?.hasSlurmAccount === false ? SLURM_ACCOUNT : []),
    ...withSoftware(`slurm-${settings.role}`, facts, ORIGIN, [
      ...((settings.hasBuildTools ?? facts.cluster?.users !== undefined) ? planBuildTools(facts) : []),
      ...planMunge(settings, facts),
      ...planPorts(facts.cluster, ORIGIN, { port: PORTS[settings.role] }, SRUN_PORTS),
      ...(settings.role === 'head' ? planHead(settings, facts) : planWorker(settings, facts)),
    ]),
  ],
})

/** What Debian's packages create and EPEL's do not. */
const SLURM_ACCOUNT: readonly Resource[] = [
  { kind: 'group', name: 'slurm', isSystem: true, gid: SLURM_ID, stage: 'early', origin: ORIGIN },
  {
    kind: 'user',
    name: 'slurm',
    group: 'slurm',
    uid: SLURM_ID,
    isSystem: true,
    home: '/nonexistent',
    shell: '/sbin/nologin',
    whenPresent: 'keep',
    groups: [],
    groupsWhenCreated: [],
    stage: 'early',
    origin: ORIGIN,
  },
  { kind: 'directory', path: SPOOL_FOLDER, mode: 0o755, owner: {}, origin: ORIGIN },
]
