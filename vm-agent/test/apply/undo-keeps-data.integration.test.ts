import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { rollbackApply } from '../../src/apply/rollback.ts'
import { applyResources, applyText, depsFor } from './apply-fixture.ts'
import { fillTree, makeTree, readTree } from './tree-fixture.ts'

/** Starts an apply in which a tool creates a home, as useradd does, and a later step adds a file to it. */
async function createHomeWithTool() {
  const root = makeTree()
  const deps = depsFor(root)
  const { transaction } = await applyResources(deps, [])
  await transaction.around(['/home/emmy'], async () => fillTree(root, { 'home/emmy/.profile': 'skeleton' }))
  await transaction.change([
    { do: 'write', path: '/home/emmy/key', content: new Uint8Array(1), mode: 0o600, owner: undefined },
  ])
  return { root, deps, transaction, commit: () => transaction.commit([], { finishedAt: 0, isWorthUndo: true }) }
}

test('an unused home is removed without force', async () => {
  const { root, deps, commit } = await createHomeWithTool()
  await commit()
  await rollbackApply(deps)
  expect(existsSync(join(root, 'home/emmy'))).toBe(false)
})

test.each([
  ['thesis/ch1.tex', false],
  ['thesis/ch1.tex', true],
  ['.profile', true],
])("a home with the user's %s is kept; forced: %s", async (name, isForced) => {
  const { root, deps, commit } = await createHomeWithTool()
  await commit()
  fillTree(root, { [`home/emmy/${name}`]: 'mine' })
  const { paths, irreversible } = await rollbackApply(deps, { isForced })
  expect(readTree(root, `home/emmy/${name}`)).toBe('mine')
  expect(paths).toEqual(['/home/emmy/key'])
  expect(irreversible).toEqual(['/home/emmy was kept because it contains other files'])
})

test('an apply that fails keeps what was saved in a new home in the meantime', async () => {
  const { root, transaction } = await createHomeWithTool()
  fillTree(root, { 'home/emmy/notes': 'mine' })
  expect((await transaction.rollback()).problems).toEqual([])
  expect(readTree(root, 'home/emmy/notes')).toBe('mine')
})

test('the owners of kept homes are locked and keep their IDs, until a context declares them again', async () => {
  const root = makeTree()
  const deps = depsFor(root)
  const fieldOf = (file: string, name: string, index: number) =>
    readTree(root, `etc/${file}`)
      .split('\n')
      .find((line) => line.startsWith(`${name}:`))
      ?.split(':')[index]
  await applyText(deps, '#cloud-config\nusers: [emmy, idle, ada]\n')
  const uid = fieldOf('passwd', 'emmy', 2)
  fillTree(root, { 'home/emmy/notes': 'mine', 'home/ada/notes': 'hers' })
  await rollbackApply(deps)
  expect(['emmy', 'idle', 'ada'].map((name) => fieldOf('shadow', name, 7))).toEqual(['1', undefined, '1'])

  await applyText(deps, '#cloud-config\nusers: [stranger, emmy]\n')
  expect(fieldOf('passwd', 'emmy', 2)).toBe(uid)
  expect(['emmy', 'ada'].map((name) => fieldOf('shadow', name, 7))).toEqual(['', '1'])
})
