import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { findUnknownCommands } from './named-commands.ts'
import { listFiles } from './source.ts'

const PROJECT_ROOT = join(import.meta.dirname, '../..')
/** `main.ts` starts it without loading the command tree. */
const LISTENER = 'muster vm listen'
/** Tests name wrong commands on purpose, and the samples of releases name those of their time. */
const EXEMPT = /^tests\/releases\/samples\/|(^|\/)tests?\/.*\.(tsx?|py)$|\.(png|gz)$/
/** Text in which "muster" is not a command, but a word in a sentence or the argument of another program. */
const PROSE = /^muster (on|or|in|needs|cli|bootstrap|ohpc|uid|owner|member|value|csv|-c|--time)$/

test.each([
  ['Run "muster cluster lisst" first.', ['muster cluster lisst']],
  ['<Code>muster deploy</Code>', ['muster deploy']],
  ['`muster share cloud {name} bob --money "2 EUR" --limit 3`', ['muster share --limit']],
  ['muster --server URL logout \\\n  --everywhere', ['muster logout --everywhere']],
  ['see `muster cloud\n * disable`', ['muster cloud disable']],
  ['muster whoami; muster logout -z', ['muster logout -z']],
  ['muster run -- python --anything', []],
  ['muster-agent pair --add, or muster cloud list --json | jq -r', []],
])('%j names %j, which do not exist', (text, unknown) => {
  expect(findUnknownCommands(text)).toEqual(unknown)
})

test('every command and flag that a message, a page or a document names exists', () => {
  const paths = listFiles(PROJECT_ROOT, '**/*').filter((path) => !EXEMPT.test(path))
  expect(paths).toEqual(expect.arrayContaining(['README.md', 'coordinator/web/src/router.tsx']))
  const unknown = paths.flatMap((path) =>
    findUnknownCommands(readFileSync(join(PROJECT_ROOT, path), 'utf8'))
      .filter((command) => command !== LISTENER && !PROSE.test(command))
      .map((command) => `${path}: ${command}`),
  )
  expect([...new Set(unknown)]).toEqual([])
})
