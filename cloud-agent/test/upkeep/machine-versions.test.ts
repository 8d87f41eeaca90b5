import { expect, test } from 'vitest'
import { VERSION } from '../../src/config/agent-version.ts'
import { openMachineVersions } from '../../src/upkeep/machine-versions.ts'
import { createMemoryEntries } from '../scaling/memory-entries.ts'

const FILES = [{ arch: 'x64', sha256: 'a'.repeat(64), bytes: 1 }] as const
const vmAgent = { version: VERSION, requestedAt: '2026-01-01T00:00:00Z', files: [] }

test('after a restart, new machines get the last version that worked, unless no trial is to come', () => {
  const journal = createMemoryEntries()
  const deployments = new Map([
    ['gateway', {}],
    ['signed', { vmAgent }],
    ['team', {}],
  ])
  const open = () =>
    openMachineVersions(
      journal,
      (id) => deployments.get(id),
      (id) => id === 'gateway',
    )
  for (const cluster of deployments.keys()) open().prove(cluster, FILES)
  expect([...deployments.keys()].map(open().provenFor)).toEqual([FILES, FILES, []])
  deployments.clear()
  open().prune(new Set())
  expect(open().allProven()).toEqual([])
})

test('only a machine that is behind the signed release may download', () => {
  const versions = openMachineVersions(
    createMemoryEntries(),
    () => ({ vmAgent }),
    () => true,
  )
  const upgrades = ['0.0.1', VERSION, '99.0.0'].map((version) => {
    versions.update('head', { version, warnings: [] })
    return versions.upgradeOf({ name: 'head', cluster: 'lab' })
  })
  expect(upgrades).toEqual([vmAgent, undefined, undefined])
})

test.each([
  [{ version: '0.0.1' }, true],
  [{ version: VERSION, isOnTrial: true }, true],
  [{ version: VERSION }, false],
  [{ version: '0.0.1', upgrade: { requestedAt: vmAgent.requestedAt, state: 'failed', reason: '' } }, false],
] as const)('an upgrade lasts until it is confirmed or has failed (%#)', (report, isUpgrading) => {
  const versions = openMachineVersions(
    createMemoryEntries(),
    () => ({ vmAgent }),
    () => true,
  )
  versions.update('head', { ...report, warnings: [] })
  expect(versions.isUpgrading({ name: 'head', cluster: 'lab' })).toBe(isUpgrading)
})
