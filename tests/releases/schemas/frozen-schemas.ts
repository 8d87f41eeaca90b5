import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import type { Schemas } from './current-schemas.ts'

function pathOf(version: string): string {
  return join(import.meta.dirname, '../samples', version, 'schemas.json.gz')
}

/** Reads the schemas that a release has frozen. */
export function readFrozenSchemas(version: string): Schemas {
  return JSON.parse(gunzipSync(readFileSync(pathOf(version))).toString())
}

/** Freezes a release's schemas. */
export function writeFrozenSchemas(version: string, schemas: Schemas): void {
  writeFileSync(pathOf(version), gzipSync(JSON.stringify(schemas), { level: 9 }))
}
