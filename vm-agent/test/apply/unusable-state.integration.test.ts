import { appendFileSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { encodeLine } from '@muster/runtime/files/checked-lines.ts'
import { describe, expect, test } from 'vitest'
import { readAgentHistory } from '../../src/agent/agent-history.ts'
import { previewContext } from '../../src/apply/apply-context.ts'
import { stateCheck } from '../../src/commands/doctor/checks.ts'
import { applyText, depsFor, requestFor } from './apply-fixture.ts'
import { shellTreeSource } from './shell-tree.ts'
import { MINIMAL, makeTree } from './tree-fixture.ts'

const makeShellTree = shellTreeSource()
const RULE = '/etc/sudoers.d/deploy'
const WITH_RULE = `#cloud-config\nwrite_files:\n  - { path: ${RULE}, content: "deploy ALL=(ALL) ALL\\n" }\n`
const WITHOUT_RULE = '#cloud-config\nwrite_files:\n  - { path: /etc/motd, content: Welcome }\n'
const signal = new AbortController().signal

async function machineWith(text: string, root = makeTree()) {
  const deps = depsFor(root)
  await applyText(deps, text)
  return { deps, root, stateFile: (name: string) => join(deps.stateDirectory, name) }
}

const FILES = [
  'memory.json',
  'runs.json',
  'past-runs.json',
  'applied-contexts.json',
  'history.json',
  'context.json',
  'unfinished-apply.json',
  'interrupted-packages.json',
]

describe('an apply on a machine whose state is unusable', () => {
  test.each(FILES)('changes nothing, and keeps %s as it is', async (name) => {
    const { deps, root, stateFile } = await machineWith(WITH_RULE)
    const codes = { '': 'state-damaged', '[{"half": ': 'state-damaged', '{"version":2}': 'state-newer' }
    for (const [text, code] of Object.entries(codes)) {
      writeFileSync(stateFile(name), text)
      const failure = { code, message: expect.stringContaining(name), hint: expect.any(String) }
      await expect(previewContext(deps, requestFor(WITHOUT_RULE))).rejects.toMatchObject(failure)
      await expect(applyText(deps, WITHOUT_RULE)).rejects.toMatchObject(failure)
      expect(readFileSync(stateFile(name), 'utf8')).toBe(text)
    }
    expect(existsSync(join(root, '/etc/motd'))).toBe(false)
  })

  test('refuses a lost inventory, and withdraws the rule once that is restored', async () => {
    const { deps, root, stateFile } = await machineWith(WITH_RULE)
    const backup = readFileSync(stateFile('memory.json'))
    rmSync(stateFile('memory.json'))
    await expect(applyText(deps, WITHOUT_RULE)).rejects.toMatchObject({ code: 'state-missing' })
    writeFileSync(stateFile('memory.json'), backup)
    await applyText(deps, WITHOUT_RULE)
    expect(existsSync(join(root, RULE))).toBe(false)
  })

  test('starts over once the files that the hint names are gone', async () => {
    const { deps, stateFile } = await machineWith(WITH_RULE)
    for (const name of ['memory.json', 'applied-contexts.json']) rmSync(stateFile(name))
    expect((await applyText(deps, WITHOUT_RULE)).summary.outcome).toBe('applied')
  })

  test.each(['runs.json', 'past-runs.json'])(
    'runs no script again after %s is lost',
    { tags: ['namespaces', 'ps'] },
    async (name) => {
      const script = '#cloud-config\nruncmd:\n  - echo ran >>/count\n'
      const { deps, root, stateFile } = await machineWith(script, makeShellTree())
      rmSync(stateFile(name))
      await expect(applyText(deps, script)).rejects.toMatchObject({ code: 'state-missing' })
      expect(readFileSync(join(root, 'count'), 'utf8')).toBe('ran\n')
    },
  )

  test('never restores a damaged original, and says so once that is gone', async () => {
    const { deps, root, stateFile } = await machineWith(WITHOUT_RULE, makeTree({ ...MINIMAL, 'etc/motd': 'original' }))
    const [saved = ''] = globSync(stateFile('originals/*'))
    writeFileSync(saved, 'orig')
    const failure = await applyText(deps, WITH_RULE).then(
      ({ error }) => error,
      (error: unknown) => error,
    )
    expect(failure).toMatchObject({ code: 'state-damaged', message: expect.stringContaining(saved) })
    expect([readFileSync(join(root, 'etc/motd'), 'utf8'), readFileSync(saved, 'utf8')]).toEqual(['Welcome', 'orig'])
    rmSync(saved)
    expect((await applyText(deps, WITH_RULE)).lines.join()).toContain('is no longer in the state directory')
  })

  test('keeps a journal with a record that it does not know', async () => {
    const { deps, stateFile } = await machineWith(WITH_RULE)
    mkdirSync(stateFile('journal/t00000009'), { recursive: true })
    appendFileSync(stateFile('journal/t00000009/log'), encodeLine({ type: 'batch' }))
    await expect(applyText(deps, WITHOUT_RULE)).rejects.toMatchObject({ code: 'state-damaged' })
    expect(existsSync(stateFile('journal/t00000009/log'))).toBe(true)
  })
})

test('the agent starts with an unusable inventory, and it and its doctor show the way to recover', async () => {
  const { deps, stateFile } = await machineWith(WITH_RULE)
  writeFileSync(stateFile('memory.json'), '{')
  const { notices } = await readAgentHistory(deps, signal)
  expect(notices).toEqual([expect.stringMatching(/memory\.json is damaged.*Restore it from a backup/)])
  expect(await stateCheck.run(deps as never)).toMatchObject({ status: 'fail', hint: expect.stringContaining('backup') })
})
