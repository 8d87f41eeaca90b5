import { readFileSync } from 'node:fs'
import type { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import { createProgram } from '../src/program.ts'

const reference = readFileSync(new URL('../../docs/reference/cli.md', import.meta.url), 'utf8')
const program = createProgram({ run: async () => undefined })

/** Every leaf command, with its full command path. */
function leavesOf(command: Command, path: readonly string[]): readonly (readonly [string, Command])[] {
  const below = command
    .createHelp()
    .visibleCommands(command)
    .filter((child) => child.name() !== 'help')
  if (below.length === 0) return [[path.join(' '), command]]
  return below.flatMap((child) => leavesOf(child, [...path, child.name()]))
}

describe.each(leavesOf(program, ['muster']))('%s', (path, command) => {
  const [, section = ''] = reference.split(new RegExp(`^### \`${path}\\b`, 'm'))
  const text = section.split(/^##/m)[0] ?? ''

  test('has a section in the reference that lists all its options', () => {
    expect(text).not.toBe('')
    for (const { long } of command.options) expect(text, `${path} ${long}`).toContain(long)
  })

  test('has a description, as does each of its options', () => {
    expect(command.description()).not.toBe('')
    for (const option of command.options) expect(option.description, option.flags).not.toBe('')
  })
})

test('the global options are in the reference', () => {
  for (const { long } of program.options) expect(reference).toContain(`\`${long}`)
})

test('each page of the coordinator has its commands in the reference, and all of them exist', () => {
  const [, section = ''] = reference.split('## Commands by web page')
  const table = section.split(/^## /m)[0] ?? ''
  const router = readFileSync(new URL('../../coordinator/web/src/router.tsx', import.meta.url), 'utf8')
  const pages = [...router.matchAll(/^ {2}path: '(.+)',$/gm)].map(([, path]) => path)
  expect(pages.length).toBeGreaterThan(20)
  expect(pages.filter((path) => !table.includes(`\`${path}\``))).toEqual([])
  const commands = new Set(leavesOf(program, ['muster']).map(([path]) => path))
  const named = [...table.matchAll(/`(muster [a-z -]+)`/g)].map(([, path = '']) => path)
  expect(named.filter((path) => !commands.has(path))).toEqual([])
})
