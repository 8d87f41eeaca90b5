import { readFileSync, writeFileSync } from 'node:fs'
import { type FilePath, setInClusterFile } from '@muster/clusters/definition/edit-definition.ts'

/** Sets one value in a definition file, as its owner would in an editor. */
export function editDefinition(file: string, path: FilePath, value: unknown): void {
  writeFileSync(file, setInClusterFile(readFileSync(file, 'utf8'), path, value))
}
