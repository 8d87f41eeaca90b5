import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { type CommandLine, createCommandLine } from './harness/command-line.ts'

const GOOD = '[cernvm]\norganisations=ALICE\n'
const TYPO = '[cernvm]\norganisations=ALICE\nusrs=alice:alice\n'

let cli: CommandLine
beforeEach(() => {
  cli = createCommandLine()
})
afterEach(() => cli[Symbol.dispose]())

describe('muster context validate', () => {
  test('prints nothing to standard output for a valid context, and exits 0', async () => {
    const ended = await cli.run(['context', 'validate', cli.file('good.context', GOOD)])
    expect(ended).toMatchObject({ code: 0, stdout: '' })
    expect(ended.stderr).toContain('no problems')
  })

  test('reports each problem with file, line, column, code and hint', async () => {
    const file = cli.file('typo.context', TYPO)
    const ended = await cli.run(['context', 'validate', file])
    expect(ended.code).toBe(0)
    expect(ended.stdout).toMatch(new RegExp(`^${file}:3:1: warning\\[unknown-key\\]: .*usrs.*\n +hint: .*users`))
  })

  test('--strict makes warnings errors, and exits 65', async () => {
    const ended = await cli.run(['context', 'validate', '--strict', cli.file('typo.context', TYPO)])
    expect(ended).toMatchObject({ code: 65, stdout: expect.stringContaining(': error[unknown-key]: ') })
  })

  test('--annotate shows the line and marks the position', async () => {
    const ended = await cli.run(['context', 'validate', '--annotate', cli.file('typo.context', TYPO)])
    expect(ended.stdout).toMatch(/\n +3 \| usrs=.*\n +\| \^\^\^\^/)
  })

  test('reads standard input for -', async () => {
    const ended = await cli.run(['context', 'validate', '-'], { stdin: TYPO })
    expect(ended.stdout).toMatch(/^<stdin>:3:1: warning/)
  })

  test('decompresses gzip', async () => {
    const ended = await cli.run(['context', 'validate', cli.file('packed.context', gzipSync(TYPO))])
    expect(ended).toMatchObject({ code: 0, stdout: expect.stringContaining(':3:1: warning[unknown-key]') })
  })

  test.each<[string, string | Uint8Array, string]>([
    ['binary', Uint8Array.of(0x7f, 0x45, 0x4c, 0x46, 0, 0, 1), 'not-text'],
    ['for somebody else', '#include\nhttps://example.org/user-data\n', 'nothing-used'],
    ['partly of use', '[cernvm]\nusers=mia:mia:,tom\n', 'invalid-value'],
    ['a context.sh with Latin-1 in it', `USER_DATA='${btoa('[cernvm]\norganisations=Zürich\n')}'\n`, 'not-utf8'],
    ['too large', 'x'.repeat(1024 * 1024 + 1), 'too-large'],
    ['a gzip bomb', gzipSync(new Uint8Array(64 * 1024 * 1024)), 'too-large'],
  ])('rejects input that is %s, gives the location and exits 65', async (_, content, code) => {
    const file = cli.file('bad.context', content)
    const ended = await cli.run(['context', 'validate', file])
    expect(ended.code).toBe(65)
    expect(ended.stdout).toMatch(new RegExp(`^${file}:\\d+:\\d+: error\\[${code}\\]: `))
  })

  test('checks all files and exits 65 if any is invalid', async () => {
    const bad = cli.file('bad.context', Uint8Array.of(0x7f, 0x45, 0x4c, 0x46, 0, 0, 1))
    const ended = await cli.run(['context', 'validate', bad, cli.file('typo.context', TYPO)])
    expect(ended.code).toBe(65)
    expect(ended.stdout).toMatch(/bad\.context.*error\[not-text\][\s\S]*typo\.context.*warning\[unknown-key\]/)
  })

  test.each([
    ['missing', 'nothing.context', /no such file/],
    ['a directory', 'folder', /it is a directory/],
  ])('says why a file that is %s cannot be read, and exits 65', async (_, name, reason) => {
    mkdirSync(join(cli.folder, 'folder'))
    const ended = await cli.run(['context', 'validate', join(cli.folder, name)])
    expect(ended).toMatchObject({ code: 65, stdout: '' })
    expect(ended.stderr).toMatch(/^error\[bad-file\]: .*\n {2}next: /)
    expect(ended.stderr).toMatch(reason)
  })

  test('--json has a stable shape', async () => {
    const file = cli.file('typo.context', TYPO)
    const ended = await cli.run(['context', 'validate', '--json', '--strict', file])
    expect(ended).toMatchObject({ code: 65, stderr: '' })
    expect(JSON.parse(ended.stdout)).toEqual({
      isValid: false,
      files: [
        {
          file,
          isValid: false,
          diagnostics: [
            {
              severity: 'error',
              code: 'unknown-key',
              message: expect.any(String),
              hint: expect.stringContaining('users'),
              line: 3,
              column: 1,
              endLine: 3,
              endColumn: 5,
            },
          ],
        },
      ],
    })
  })

  test('does not let a file name or a context inject terminal control sequences', async () => {
    const file = cli.file('evil\u001b[31m.context', '[cernvm]\n\u001b]0;owned\u0007=1\n')
    const ended = await cli.run(['context', 'validate', '--annotate', file])
    for (const control of ['\u001b', '\u0007']) expect(ended.stdout + ended.stderr).not.toContain(control)
  })
})

describe('muster context plan', () => {
  test("shows a context's desired state and masks its secrets", async () => {
    const file = cli.file('a.context', '[cernvm]\nusers=alice:alice:hidden-password\n')
    const ended = await cli.run(['context', 'plan', file])
    expect(ended.code).toBe(0)
    expect(ended.stdout).toMatch(/^This replaces the machine's context.*\n.*alice[\s\S]*^\+ .*user alice/m)
    expect(ended.stdout + ended.stderr).not.toContain('hidden-password')
  })

  test('--json lists the resources by address', async () => {
    const file = cli.file('a.context', '[cernvm]\nusers=alice:alice:hidden-password\n')
    const ended = await cli.run(['context', 'plan', '--json', file])
    const { resources, contextDigest } = JSON.parse(ended.stdout)
    expect(contextDigest).toMatch(/^[0-9a-f]{64}$/)
    expect(resources).toContainEqual({
      kind: 'user',
      address: 'user:alice',
      summary: expect.stringContaining('alice'),
      plugin: 'cernvm',
      undo: 'exact',
    })
    expect(ended.stdout).not.toContain('hidden-password')
  })

  test('has no plan for a context with errors, and exits 65', async () => {
    const ended = await cli.run(['context', 'plan', '--strict', cli.file('typo.context', TYPO)])
    expect(ended).toMatchObject({ code: 65, stdout: '' })
    expect(ended.stderr).toMatch(/error\[unknown-key\][\s\S]*error\[invalid-context\]/)
  })
})

describe('the command line itself', () => {
  test.each([
    [['context', 'validate'], 64],
    [['bogus'], 64],
    [['pair', '--context'], 64],
    [[], 64],
    [['--help'], 0],
    [['pair', '--help'], 0],
    [['--version'], 0],
  ])('%j exits %i', async (args, code) => {
    const ended = await cli.run(args)
    expect(ended.code).toBe(code)
    expect(code === 0 ? ended.stdout : ended.stderr).not.toBe('')
  })

  test('suggests the command that was meant', async () => {
    expect((await cli.run(['context', 'valdate', 'x'])).stderr).toContain('Did you mean validate?')
  })
})
