import assert from 'node:assert/strict'
import { bootableDisk } from '../image/bootable-disk.ts'
import type { MachineCase } from '../machines/cases/case.ts'
import { publish } from '../machines/scenes.ts'

const TEXT = `#!/bin/bash
echo "$PARAMETER_MESSAGE" > /etc/message
exit 0

[parameters]
message = text
`

interface ListedVm {
  readonly name: string
  readonly isOn: boolean
}

/** Covers running a cloud image on a user's own computer. */
export const runHere: MachineCase = {
  key: 'run',
  title: 'muster vm run starts a local VM with a context, allows SSH logins, and leaves nothing behind',
  async run(site, report) {
    const image = await bootableDisk()
    await publish(site, 'desk', TEXT)
    const listed = async (): Promise<readonly ListedVm[]> =>
      JSON.parse(await site.musterDone(['vm', 'list', '--json'])).vms
    try {
      const output = await site.musterDone([
        'vm',
        'run',
        'desk',
        '--image',
        image,
        '--memory',
        '768',
        '--cpus',
        '1',
        '--emulate',
        '--set',
        'message=here',
        '--yes',
      ])
      assert.match(output, /^Applied desk@1 /)
      report('the context is applied')
      const [{ ssh }] = JSON.parse(await site.musterDone(['vm', 'list', '--json'])).vms
      const logIn = async () => (await site.onLaptop('sh', ['-c', `${ssh} cat /etc/message`])).stdout
      assert.equal(await logIn(), 'here\n')
      report('root can log in')
      await site.musterDone(['vm', 'stop', 'desk'])
      assert.deepEqual(
        (await listed()).map(({ name, isOn }) => [name, isOn]),
        [['desk', false]],
      )
      report('the VM is shut down')
    } finally {
      await site.muster(['vm', 'delete', 'desk', '--yes'])
    }
    assert.deepEqual(await listed(), [])
    assert.deepEqual(JSON.parse(await site.musterDone(['machine', 'list', '--json'])).machines, [])
  },
}
