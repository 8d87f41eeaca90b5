import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Resource } from '@muster/contexts/resources/resource.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decisionsOf } from '@muster/protocol/wire/orders/order-messages.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { expect, test } from 'vitest'
import type { ApplySetting } from '../../src/apply/machine.ts'
import { applyAs, depsFor, ORIGIN, undoApply } from './apply-fixture.ts'
import { fillTree, MINIMAL, makeTree, readTree } from './tree-fixture.ts'

const FORMAT = 'fs_setup: [{ device: /dev/vdb, filesystem: ext4, partition: none, overwrite: true }]'
const ERASE = { decisions: decisionsOf({ erase: ['/dev/vdb'] }) }

/**
 * Stand-ins for the system's tools. `/dev/vdc` and `/dev/vdb2` are blank, `/dev/vdd` cannot be read, and all other
 * devices hold data.
 */
const TOOLS = {
  'cloud-init': 'cat "$CLOUD_CFG" >"$0.config"',
  unshare: 'while [ "$1" != cloud-init ]; do shift; done; exec "$@"',
  blockdev: 'echo 1073741824',
  dd: '[ "$1" != if=/dev/vdd ]',
  blkid:
    'case $3 in /dev/vdc) exit 2 ;; /dev/vdb2) echo PART_ENTRY_NUMBER=2 ;;\n/dev/vdb1) echo PART_ENTRY_NUMBER=1; echo TYPE=ext4 ;; *) echo TYPE=ext4 ;; esac',
}

function createMachine() {
  const tools = Object.entries(TOOLS).map(([name, code]) => [
    `usr/bin/${name}`,
    { text: `#!/bin/sh\n${code}\n`, mode: 0o755 },
  ])
  const root = makeTree({ ...MINIMAL, ...Object.fromEntries(tools) })
  const deps = depsFor(root)
  /** `given` is the configuration that cloud-init got; empty if it did not run. */
  const apply = async (text: string, setting: Partial<ApplySetting> = {}, modules = ['disk_setup']) => {
    writeFileSync(join(root, 'usr/bin/cloud-init.config'), '')
    const step: Resource = {
      kind: 'cloud-init',
      name: 'storage',
      modules,
      config: new Secret(text),
      timeoutSeconds: 60,
      origin: ORIGIN,
    }
    const result = await applyAs(deps, text, [step], {
      isLive: true,
      isRoot: true,
      ...setting,
      path: `${root}/usr/bin:${SYSTEM_PATH}`,
    })
    return { ...result, given: readTree(root, 'usr/bin/cloud-init.config') }
  }
  return { root, deps, apply }
}

test.each(['switch', 'undo', 'forced apply'])('a disk is not formatted again after one %s', async (event) => {
  const { deps, apply } = createMachine()
  expect((await apply(FORMAT, ERASE)).given).toBe(FORMAT)
  if (event === 'switch') await applyAs(deps, 'other', [])
  if (event === 'undo') await undoApply(deps)
  expect(await apply(FORMAT, { ...ERASE, isForced: event === 'forced apply' })).toMatchObject({
    given: '',
    notDone: [],
    warnings: [{ code: 'kept' }],
  })
})

test('a disk that cloud-init has formatted at boot is not formatted again', async () => {
  const { root, apply } = createMachine()
  fillTree(root, {
    'var/lib/cloud/instance/cloud-config.txt': `#cloud-config\n\n# from 1 files\n---\n${FORMAT}\n...\n`,
  })
  expect(await apply(FORMAT, { isMember: true })).toMatchObject({ given: '', notDone: [] })
})

test.each([
  'fs_setup: [{ device: /dev/vdb, filesystem: xfs, partition: none }]',
  'fs_setup: [{ device: /dev/vdb, filesystem: xfs, partition: null }]',
  'fs_setup: [{ device: /dev/vdb, filesystem: ext4, partition: 1, label: new }]',
  'fs_setup: [{ device: /dev/vdb, filesystem: xfs, replace_fs: ext4 }]',
  'fs_setup: [{ device: /dev/vdd, filesystem: xfs, partition: none }]',
  'fs_setup: [{ device: /dev/vdb, cmd: mkfs /dev/vdb }]',
  'fs_setup: [{ device: ephemeral0.1, filesystem: xfs }]',
  'disk_setup: { /dev/vdb: { layout: remove } }',
  'device_aliases: { data: /dev/vdb }\ndisk_setup: { data: { layout: true, overwrite: true } }',
])('%j needs a consent that names the disk', async (text) => {
  const { apply } = createMachine()
  expect(
    await apply(text, { isForced: true, decisions: decisionsOf({ rerun: true, erase: ['*', '/dev/vdc'] }) }),
  ).toMatchObject({
    given: '',
    warnings: [{ code: 'needs-consent', message: expect.stringContaining('may hold data') }],
  })
})

test.each(['/dev/vdc, partition: none', '/dev/vdb, partition: 2', '/dev/vdb, partition: auto'])(
  'an added entry for %s runs without the earlier one',
  async (target) => {
    const { apply } = createMachine()
    await apply(FORMAT, ERASE)
    const { given } = await apply(FORMAT.replace(']', `, { device: ${target}, filesystem: xfs }]`))
    expect(given).toContain('xfs')
    expect(given).not.toContain('ext4')
  },
)

test("a cluster's machine formats the disks that it was launched with, but only once", async () => {
  const { apply } = createMachine()
  expect((await apply(FORMAT, { isMember: true })).given).toBe(FORMAT)
  expect((await apply(FORMAT.replace('ext4', 'xfs'), { isMember: true })).given).toBe('')
})

test('a new entry for another disk does not revive the consent to erase the first', async () => {
  const { apply } = createMachine()
  await apply(FORMAT, ERASE)
  const both = FORMAT.replace(']', ', { device: /dev/vde, filesystem: xfs, partition: none }]')
  expect((await apply(both, ERASE)).given).toBe('')
})

test('a disk that is not formatted is still mounted', async () => {
  const { given } = await createMachine().apply(`${FORMAT}\nmounts: [[/dev/vdb, /data]]`, {}, ['disk_setup', 'mounts'])
  expect([given.includes('/data'), given.includes('ext4')]).toEqual([true, false])
})
