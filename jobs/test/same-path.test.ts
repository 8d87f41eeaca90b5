import { expect, test } from 'vitest'
import { patternsOf } from '../src/laptop/search-files.ts'
import { createProject } from './planning.ts'

test.each([
  ['{"data": "/home/ada/fit/data"}', true],
  ['\0-I/home/ada/fit\0', true],
  ['file:///home/ada/fit', true],
  ['cd ~/fit', true],
  ['"$HOME"/fit/data', true],
  ['/home/ada/fit2 ~/fit-old', false],
  ['/runs/.projects/a/tree/home/ada/fit', false],
])('%j contains the path: %s', (text, expected) => {
  expect(Object.values(patternsOf('/home/ada/fit', '/home/ada')).some((one) => one.test(text))).toBe(expected)
})

test('the path is needed while a file contains it, even far into a binary', async () => {
  const { root, add, plan } = createProject({ sim: 'a' })
  const isOptional = async () => (await plan()).path?.samePath.isPathOptional
  expect(await isOptional()).toBe(true)
  add({ sim: `${'\0'.repeat(2 ** 20 - 5)}${root}/local/steps.txt\0` })
  expect([await isOptional(), await isOptional()]).toEqual([false, false])
  add({ sim: 'b' })
  expect(await isOptional()).toBe(true)
})

test.each([
  [{ nodes: 2 }, 'mpirun ./sim'],
  [{}, 'docker run fit'],
  [{}, 'snakemake --executor slurm'],
])(
  'a job with %j and "%s" gets another path, which needs her yes once a file contains hers',
  async (flags, command) => {
    const { root, add, plan } = createProject()
    const argv = command.split(' ')
    expect((await plan(flags, { argv })).path).toBeUndefined()
    add({ 'study.json': `"${root}/local"`, '.env': 'A=1' })
    await expect(plan(flags, { argv })).rejects.toMatchObject({ hint: expect.stringContaining('"--no-same-path"') })
    await expect(plan(flags, { argv, replies: ['n'] })).rejects.toMatchObject({ code: 'declined' })
    const { printed } = await plan(flags, { argv, replies: ['y'] })
    expect(printed).toMatch(/study.json contains this path, but the job uses .*; yes means: run at another path/)
    expect((await plan(flags, { argv })).path).toBeUndefined()
    expect((await plan({}, { host: 'other', replies: ['n'] })).path).toBeDefined()
    await plan({ samePath: true })
    expect((await plan()).path?.samePath.isPathOptional).toBe(false)
  },
)

test("a build at the cluster's path keeps that path", async () => {
  const { plan } = createProject({ 'CMakeCache.txt': '/h/muster-runs/.projects/0123456789abcdef/tree/a/b/local' })
  expect((await plan()).path).toBeUndefined()
})

test('an allowed folder is sent while a file contains its path', async () => {
  const { root, write, add, plan } = createProject()
  write({ 'lab/tools/fit.py': '' })
  expect((await plan({ allow: ['../lab/tools'] })).sent).toEqual(['fit.py'])
  expect((await plan()).sent).toEqual([])
  add({ 'study.yaml': 'tools: ~/lab/tools' })
  expect((await plan()).path?.samePath).toMatchObject({
    isPathOptional: false,
    laptopHome: root,
    outsidePaths: { '../lab/tools': `${root}/lab/tools` },
  })
})
