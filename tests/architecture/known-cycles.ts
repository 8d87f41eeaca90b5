import type { Cycles } from './folder-cycles.ts'
export const KNOWN_CYCLES: Readonly<Record<string, Cycles>> = {}
