import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { toScript } from '@muster/contexts/cloud-config/commands.ts'
import { describe, expect, test } from 'vitest'
import { rollbackApply } from '../../src/apply/rollback.ts'
import { applyAs, applyText, depsFor, ORIGIN } from './apply-fixture.ts'
import { shellTreeSource } from './shell-tree.ts'
import { readTree } from './tree-fixture.ts'

const makeShellTree = shellTreeSource()

describe('commands that have succeeded', { tags: ['namespaces', 'ps'] }, () => {
  test.each([
    '#cloud-config\nruncmd: [echo first >/tmp/results]\n',
    '#!/bin/sh\necho first >/tmp/results\nexit\n[amiconfig]\nplugins=cernvm\n[cernvm]\nshell=/bin/sh\n',
    '[amiconfig]\nplugins=cernvm\n[cernvm]\nusers=ada:ada:pw\ncontextualization_command=ada:echo first >/tmp/results\n',
  ])('run again only when they change: %j', async (text) => {
    const root = makeShellTree()
    const deps = depsFor(root)
    await applyText(deps, text)
    expect(readTree(root, 'tmp/results')).toBe('first\n')
    writeFileSync(join(root, 'tmp/results'), 'measured')
    for (const next of [`${text}# a comment\n`, '#cloud-config\nruncmd: ["true"]\n', text]) {
      await applyText(deps, next)
      expect(readTree(root, 'tmp/results')).toBe('measured')
    }
    await applyText(deps, text.replace('first', 'second'))
    expect(readTree(root, 'tmp/results')).toBe('second\n')
  })

  test('keep their changes to a file across an edit, which can still lock a password', async () => {
    const root = makeShellTree()
    const deps = depsFor(root)
    const text = '#cloud-config\nwrite_files: [{ path: /etc/lab, content: raw }]\nruncmd: [echo done >/etc/lab]\n'
    await applyText(deps, `${text}users: [{ name: ada, lock_passwd: false, plain_text_passwd: secret }]\n`)
    await applyText(deps, `${text}users: [ada]\n`)
    expect(readTree(root, 'etc/lab')).toBe('done\n')
    expect(readTree(root, 'etc/shadow')).toMatch(/^ada:!/m)
  })

  test('are not repeated after an undo on a live system, but follow their values within a context', async () => {
    const root = makeShellTree()
    const deps = depsFor(root)
    const apply = (value: string) =>
      applyAs(deps, 'lab', [toScript('runcmd', 'after', `printf ${value} >>'${root}/log'`, ORIGIN)], { isLive: true })
    await apply('a')
    await rollbackApply(deps)
    expect((await apply('a')).warnings).toMatchObject([{ message: expect.stringContaining('is not repeated') }])
    await apply('b')
    await apply('a')
    expect(readTree(root, 'log')).toBe('aba')
  })
})
