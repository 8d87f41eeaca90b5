import { describe, expect, test } from 'vitest'
import { previewContext } from '../../src/apply/apply-context.ts'
import { applyText, depsFor, requestFor } from './apply-fixture.ts'
import { shellTreeSource } from './shell-tree.ts'

const makeShellTree = shellTreeSource()
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'
const PLAIN = { users: [{ name: 'al' }] }
const JOIN_SUDO =
  'while read -r l; do case $l in sudo:*) l=$l"al";; esac; echo $l; done </etc/group >/tmp/g; cat /tmp/g >/etc/group'

const render = (config: object) => `#cloud-config\n${JSON.stringify(config)}\n`

describe('the overview of a plan on a machine', { tags: ['namespaces', 'ps'] }, () => {
  test.each([
    ['a dropped group', [{ users: [{ name: 'al', groups: ['sudo'] }] }], 'al leaves the group sudo'],
    ["a script's group", [{ ...PLAIN, runcmd: [JOIN_SUDO] }], 'al leaves the group sudo'],
    [
      'dropped credentials',
      [{ users: [{ name: 'al', ssh_authorized_keys: [KEY], plain_text_passwd: 'one', lock_passwd: false }] }],
      'al loses a password and 1 SSH key',
    ],
    ['a dropped account', [{ users: [{ name: 'al' }, { name: 'bo' }] }], 'the account bo is locked'],
    ['a return', [PLAIN, { write_files: [{ path: '/etc/other', content: 'x' }] }], 'the account al is unlocked'],
  ])('describes %s', async (_, earlier, clause) => {
    const deps = depsFor(makeShellTree())
    for (const config of earlier) await applyText(deps, render(config))
    const { overview } = await previewContext(deps, requestFor(render(PLAIN)))
    expect(overview?.[1]).toBe(`Afterward, ${clause}.`)
  })
})
