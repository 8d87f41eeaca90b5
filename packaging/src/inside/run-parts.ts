import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { getAsset, getAssetKeys, isSea } from 'node:sea'
import { Script } from 'node:vm'

/**
 * Entry point of a split program. The chunks needed on every start are inlined above this code. The others are assets
 * that are loaded on first use, so unused code takes no memory. Outside an executable, they are files next to this one.
 */
type Part = (exports: object, require: (name: string) => unknown, module: { exports: object }) => void

/** The inlined chunks, by import name. */
declare const PARTS: Readonly<Record<string, Part>>
/** Name of the entry chunk. */
declare const ENTRY: string
/** Folder of the assets. */
declare const ASSETS: string

const assets = new Set(isSea() ? getAssetKeys() : [])
const started = new Map<string, { exports: object }>()

function load(name: string): unknown {
  if (!name.startsWith('./')) return require(name)
  const known = started.get(name)
  if (known !== undefined) return known.exports
  const module = { exports: {} }
  started.set(name, module)
  const run = PARTS[name] ?? read(name)
  run(module.exports, load, module)
  return module.exports
}

function read(name: string): Part {
  const key = `${ASSETS}/${name.slice(2)}`
  const text = isSea() ? getAsset(key, 'utf8') : readFileSync(join(__dirname, key), 'utf8')
  const cachedData = assets.has(`${key}.cache`) ? new Uint8Array(getAsset(`${key}.cache`)) : undefined
  return new Script(text, { filename: key, cachedData }).runInThisContext()
}

load(ENTRY)
