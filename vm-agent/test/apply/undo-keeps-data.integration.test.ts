import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { renderChanges } from '@muster/contexts/resources/render-change.ts'
import { expect, test } from 'vitest'
import { previewContext } from '../../src/apply/apply-context.ts'
import { applyResources, applyText, depsFor, ORIGIN, requestFor, undoApply } from './apply-fixture.ts'
import { fillTree, MINIMAL, makeTree, readTree } from './tree-fixture.ts'

/** Starts an apply in which a tool creates a home, as useradd does, and a later step adds a file to it. */
async function createHomeWithTool() {
  const root = makeTree()
  const deps = depsFor(root)
  const { transaction } = await applyResources(deps, [])
  await transaction.around(['/home/emmy'], async () => fillTree(root, { 'home/emmy/.profile': 'skeleton' }))
  await transaction.change([
    { do: 'write', path: '/home/emmy/key', content: new Uint8Array(1), mode: 0o600, owner: undefined },
  ])
  return { root, transaction }
}

test('an apply that fails removes an unused home', async () => {
  const { root, transaction } = await createHomeWithTool()
  await transaction.rollback()
  expect(existsSync(join(root, 'home/emmy'))).toBe(false)
})

test.each(['thesis/ch1.tex', '.profile'])("an apply that fails keeps a new home with the user's %s", async (name) => {
  const { root, transaction } = await createHomeWithTool()
  fillTree(root, { [`home/emmy/${name}`]: 'mine' })
  expect(await transaction.rollback()).toEqual({
    problems: [],
    irreversible: ['/home/emmy was kept because it contains other files'],
  })
  expect(readTree(root, `home/emmy/${name}`)).toBe('mine')
})

test('a home that a tool did not finish is not removed with its files', async () => {
  const root = makeTree()
  const { transaction } = await applyResources(depsFor(root), [])
  const started = Promise.withResolvers<void>()
  void transaction.around(['/home/emmy'], () => new Promise(() => started.resolve()))
  await started.promise
  fillTree(root, { 'home/emmy/thesis': 'mine' })
  await transaction.rollback()
  expect(readTree(root, 'home/emmy/thesis')).toBe('mine')
})

test('an apply that fails saves each file that was edited meanwhile, and no other', async () => {
  const root = makeTree()
  const { transaction } = await applyResources(depsFor(root), [])
  const write = (name: string, text: string) =>
    transaction.change([
      { do: 'write', path: `/etc/${name}`, content: Buffer.from(text), mode: 0o644, owner: undefined },
    ])
  await write('edited', 'same')
  await write('untouched', 'same')
  await write('twice', 'first')
  fillTree(root, { 'etc/edited': 'my edit', 'etc/twice': 'my edit in between' })
  await write('twice', 'second')
  const { irreversible } = await transaction.rollback()
  const copies = irreversible.map((line) => /is saved as (\S+)/.exec(line)?.[1] ?? '')
  expect(copies.map((copy) => readTree('/', copy))).toEqual(['my edit in between', 'my edit'])
})

test('an apply that fails saves an edit after its second write, and restores a file that was deleted', async () => {
  const root = makeTree({ ...MINIMAL, 'etc/deleted': 'original' })
  const { transaction } = await applyResources(depsFor(root), [])
  for (const [index, path] of ['/etc/deleted', '/etc/twice', '/etc/twice'].entries())
    await transaction.change([{ do: 'write', path, content: Uint8Array.of(index), mode: 0o644, owner: undefined }])
  fillTree(root, { 'etc/twice': 'my edit' })
  rmSync(join(root, 'etc/deleted'))
  const { irreversible } = await transaction.rollback()
  const copies = irreversible.map((line) => readTree('/', /is saved as (\S+)/.exec(line)?.[1] ?? ''))
  expect([copies, readTree(root, 'etc/deleted')]).toEqual([['my edit'], 'original'])
})

const writing = (path: string, content: string) =>
  `#cloud-config\nwrite_files: [{path: /${path}, content: ${content}}]\n`

test.each([
  ['etc/lab.conf', writing('etc/lab.conf', 'second'), true],
  ['etc/sudoers.d/lab', writing('etc/other', 'text'), false],
  ['etc/systemd/system/lab.service', writing('etc/other', 'text'), false],
])('an edited %s is saved where the plan says', async (path, next, remains) => {
  const deps = depsFor(makeTree())
  await applyText(deps, writing(path, 'first'))
  fillTree(deps.root, { [path]: 'mine' })
  const { changes = [] } = await previewContext(deps, requestFor(next))
  const [, copy = ''] = /is saved as (\S+)/.exec(renderChanges(changes)) ?? []
  expect(existsSync(copy)).toBe(false)
  await applyText(deps, next)
  expect(readTree('/', copy)).toBe('mine')
  expect(existsSync(join(deps.root, path))).toBe(remains)
})

test('an apply that fails locks the owner of a home that it keeps', { tags: ['root'] }, async () => {
  const root = makeTree()
  const emmy = { kind: 'user', name: 'emmy', groups: [], groupsWhenCreated: [], origin: ORIGIN } as const
  const { transaction } = await applyResources(depsFor(root), [emmy])
  fillTree(root, { 'home/emmy/notes': 'mine' })
  expect((await transaction.rollback()).irreversible).toContainEqual(expect.stringContaining('emmy was locked'))
  expect(readTree(root, 'etc/shadow')).toMatch(/^emmy:!.*:1:$/m)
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
  await undoApply(deps)
  expect(['emmy', 'idle', 'ada'].map((name) => fieldOf('shadow', name, 7))).toEqual(['1', '1', '1'])
  expect(readTree(root, 'home/emmy/notes')).toBe('mine')

  await applyText(deps, '#cloud-config\nusers: [stranger, emmy]\n')
  expect(fieldOf('passwd', 'emmy', 2)).toBe(uid)
  expect(['emmy', 'ada'].map((name) => fieldOf('shadow', name, 7))).toEqual(['', '1'])
})
