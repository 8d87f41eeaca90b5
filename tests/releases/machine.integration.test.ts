import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { digestText } from '@muster/contexts/context/digest.ts'
import { readAgentHistory } from '@muster/vm-agent/agent/agent-history.ts'
import { previewContext } from '@muster/vm-agent/apply/apply-context.ts'
import { readApplyHistory } from '@muster/vm-agent/apply/state/apply-history.ts'
import { applyText, depsFor, requestFor, undoApply } from '@muster/vm-agent/test/apply/apply-fixture.ts'
import { shellTreeSource } from '@muster/vm-agent/test/apply/shell-tree.ts'
import { describe, expect, test } from 'vitest'
import { CURRENT_CONTEXT, SUDO_LINE } from './machine-sample.ts'
import { RELEASES } from './releases.ts'
import { restoreSnapshot, snapshotPath } from './snapshot.ts'

const makeShellTree = shellTreeSource()
const asLab = (text: string) => ({ context: { name: 'lab.yaml', digest: digestText(text) } })

describe.each(RELEASES)('a machine that Muster $version has configured', ({ version }) => {
  function restore(name: string, root: string) {
    restoreSnapshot(snapshotPath(version, name), root, { root })
    const deps = depsFor(root, { stateDirectory: join(root, 'var/lib/muster') })
    return { root, deps, read: (path: string) => readFileSync(join(root, path), 'utf8') }
  }

  test('has its history, and knows that its script has run', { tags: ['ps'] }, async () => {
    const { deps } = restore('machine', makeShellTree())
    const history = await readApplyHistory(deps.stateDirectory)
    expect(history.map(({ context }) => context.name)).toEqual(['lab.yaml', 'first.yaml'])
    const edited = CURRENT_CONTEXT.replace('echo ran', 'echo again')
    const { prompts } = await previewContext(deps, requestFor(edited, asLab(edited)))
    expect(prompts).toContainEqual(expect.objectContaining({ kind: 'rerun', subject: 'script:runcmd' }))
  })

  describe('with its owners restored', { tags: ['root', 'namespaces', 'ps'] }, () => {
    test('is unchanged by its own context, twice', async () => {
      const { deps, read } = restore('machine', makeShellTree())
      for (const _ of [1, 2]) {
        const { summary } = await applyText(deps, CURRENT_CONTEXT, asLab(CURRENT_CONTEXT))
        expect(summary).toMatchObject({ outcome: 'unchanged', notDone: 0 })
      }
      expect(read('count')).toBe('ran\n')
    })

    test('loses the sudo rule that an update drops, and does not run its script again', async () => {
      const { root, deps, read } = restore('machine', makeShellTree())
      const text = CURRENT_CONTEXT.replace(SUDO_LINE, '')
      expect((await applyText(deps, text, asLab(text))).summary.outcome).toBe('applied')
      expect(existsSync(join(root, 'etc/sudoers.d/90-muster-deploy'))).toBe(false)
      expect(read('count')).toBe('ran\n')
    })

    test('undoes its last apply', async () => {
      const { root, deps, read } = restore('machine', makeShellTree())
      expect((await undoApply(deps)).summary.outcome).toBe('undone')
      expect([read('etc/motd'), read('etc/hostname')]).toEqual(['Welcome', 'before\n'])
      expect(existsSync(join(root, 'etc/sudoers.d/90-muster-deploy'))).toBe(false)
    })

    test('rolls back the apply that was killed', async () => {
      const { root, deps } = restore('interrupted-machine', makeShellTree())
      const listParts = () => readdirSync(join(root, 'etc')).filter((name) => name.includes('part-'))
      expect(listParts()).not.toEqual([])
      const { context, notices } = await readAgentHistory(deps, new AbortController().signal)
      expect(notices).toEqual([expect.stringContaining('back in its previous state')])
      expect(context?.name).toBe('lab.yaml')
      expect(listParts()).toEqual([])
    })
  })
})
