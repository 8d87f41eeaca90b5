import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { listPreinstalled, renderPreinstall } from '../../src/cluster/preinstall.ts'
import { factsOf } from '../example-facts.ts'
import { planText } from '../plugins/plan-text.ts'

const ROLE = { hasOverlay: true, hasUsers: true, home: 'client' } as const

test.each(['slurm-head', 'slurm-worker', 'condor-head', 'condor-worker'])(
  'the launch script of %s installs exactly what its apply would add to a stock image',
  (name) => {
    const text = readFileSync(new URL(`../../library/${name}.context`, import.meta.url), 'utf8')
    const cluster = {
      ...{ cluster: 'lab', name: 'node-0', service: 'node', cloud: 'a', users: [] },
      hostKey: 'ab'.repeat(32),
      network: { range: '100.64.0.0/16', port: 51820, address: '100.64.0.1' },
      home: { type: 'client', service: 'head' } as const,
    }
    const planned = planText(text, { ...factsOf('debian-13'), cluster })
      .of('package')
      .filter((one) => !['sudo', 'openssh-server'].includes(one.name))
    expect(listPreinstalled({ ...ROLE, context: `muster/${name}@3` })).toEqual(
      new Map(planned.map((one) => [one.name, one.providedBy])),
    )
  },
)

test.each([undefined, 'slurm-head', 'ada/slurm-head', 'muster/slurm-head-2'])(
  'nothing is installed ahead of the context %s, which may choose other repositories',
  (context) => expect(renderPreinstall({ ...ROLE, context })).toBe(''),
)
