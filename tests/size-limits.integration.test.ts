import { createProgram } from '@muster/cli/program.ts'
import { clusterFileJsonSchema } from '@muster/clusters/definition/file-schema.ts'
import type { Command, Option } from 'commander'
import { expect, onTestFinished, test } from 'vitest'
import { startCoordinatorHere } from './cli/harness/in-process-coordinator.ts'

/** What users have to learn. Before you raise a limit, look for something to merge or remove: see docs/scope.md. */
const LIMITS = {
  commands: 85,
  optionNames: 153,
  optionsOfOneCommand: 31,
  optionsOfUp: 24,
  apiOperations: 146,
  definitionKeys: 109,
}

/** Options that only answer a prompt. Each refusal names its own, so nobody has to learn them. */
const CONSENTS = /^--(yes|without|force|accept(-.*)?|allow-(write|direct)|delete-data|revoke-access|copy-credentials)$/

function optionsByCommand(command: Command): readonly (readonly Option[])[] {
  return [
    command.options.filter(({ long = '' }) => !CONSENTS.test(long)),
    ...command.commands.flatMap(optionsByCommand),
  ]
}

/** An option and its negation count once. */
function countNames(options: readonly Option[]): number {
  return new Set(options.map((option) => option.attributeName())).size
}

function countCommands(command: Command): number {
  const children = command
    .createHelp()
    .visibleCommands(command)
    .filter((child) => child.name() !== 'help')
  return children.length === 0 ? 1 : children.reduce((sum, child) => sum + countCommands(child), 0)
}

/** The paths of all keys in a JSON Schema, such as `.services.name`. A key can occur more than once. */
function keyPaths(schema: unknown, path = ''): readonly string[] {
  if (typeof schema !== 'object' || schema === null) return []
  return Object.entries(schema).flatMap(([keyword, value]) =>
    keyword === 'properties'
      ? Object.entries(value).flatMap(([key, child]) => [`${path}.${key}`, ...keyPaths(child, `${path}.${key}`)])
      : keyPaths(value, path),
  )
}

test('the number of commands stays within its limit', async () => {
  expect(countCommands(await createProgram({ run: async () => undefined }))).toBeLessThanOrEqual(LIMITS.commands)
})

test('the number of options stays within its limits', async () => {
  const program = await createProgram({ run: async () => undefined })
  const options = optionsByCommand(program)
  const ofUp = program.commands.filter((command) => command.name() === 'up').flatMap(optionsByCommand)
  expect(ofUp.map(countNames)[0]).toBeLessThanOrEqual(LIMITS.optionsOfUp)
  expect(countNames(options.flat())).toBeLessThanOrEqual(LIMITS.optionNames)
  expect(Math.max(...options.map(countNames))).toBeLessThanOrEqual(LIMITS.optionsOfOneCommand)
})

test('an option takes the same kind of value in every command', async () => {
  const options = optionsByCommand(await createProgram({ run: async () => undefined })).flat()
  const ambiguous = [...Map.groupBy(options, ({ long }) => long).values()]
    .map((uses) => [...new Set(uses.map(({ flags }) => flags.replace(/^.*--/, '--')))])
    .filter((forms) => forms.length > 1)
  expect(ambiguous).toEqual([])
})

test('the number of API operations stays within its limit', async () => {
  const coordinator = await startCoordinatorHere()
  onTestFinished(() => coordinator.stop())
  const { paths } = (await (await fetch(`${coordinator.url}/openapi.json`)).json()) as { paths: Record<string, object> }
  expect(Object.values(paths).flatMap(Object.keys).length).toBeLessThanOrEqual(LIMITS.apiOperations)
})

test('the number of definition keys stays within its limit', () => {
  const keys = new Set(keyPaths(clusterFileJsonSchema()))
  expect(keys).toContain('.services.name')
  expect(keys.size).toBeLessThanOrEqual(LIMITS.definitionKeys)
})
