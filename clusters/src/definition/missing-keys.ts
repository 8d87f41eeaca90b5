import type { TLocalizedValidationError } from 'typebox/error'
import { Pointer } from 'typebox/value'

type Path = readonly (string | number)[]

/** Lines for what a definition cannot be without, by the name of the part and that of the key. */
const EXAMPLES: Readonly<Record<string, string>> = {
  'metadata name': 'metadata: { name: analysis }',
  services: 'services: [{ name: worker, type: scalable, max: 10 }]',
  clouds: 'clouds: [{ agent: my-cloud }]',
  'services name': 'name: worker',
  'services type': 'type: fixed',
  'clouds agent': 'agent: my-cloud',
  'provides name': 'name: http',
  'provides port': 'port: 8080',
  'probe type': 'type: tcp',
  'demand source': 'source: slurm',
  'budget per': 'per: month',
}

/** Paths of the values that are not there, when that is the error; none for a value that is wrong. */
export function missingKeys(value: unknown, error: TLocalizedValidationError, path: Path): readonly Path[] {
  if (error.keyword === 'required') return error.params.requiredProperties.map((key) => [...path, key])
  return (Pointer.Get(value, error.instancePath) ?? undefined) === undefined ? [path] : []
}

/** How a key that is missing is written. @param path - in the file */
export function exampleOf(path: Path): string | undefined {
  const names = path.filter((part) => typeof part === 'string')
  const example = EXAMPLES[names.slice(-2).join(' ')]
  return example && `For example: ${example}`
}
