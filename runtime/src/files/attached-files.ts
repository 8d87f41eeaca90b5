import {
  appendFileSync,
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'

/**
 * Files appended to the end of an executable, where they are not memory-mapped. Node's own assets are mapped and, once
 * read, count toward the process's memory until it exits.
 *
 * Layout: the file contents, then a JSON index of paths and sizes, then the length of that index.
 */
type Index = readonly { readonly path: string; readonly bytes: number }[]

const LENGTH_BYTES = 4

/** Appends files to a finished executable, along with the paths to unpack them to. */
export function attachFiles(program: string, files: readonly (readonly [path: string, file: string])[]): void {
  const index: Index = files.map(([path, file]) => {
    const content = readFileSync(file)
    appendFileSync(program, content)
    return { path, bytes: content.length }
  })
  const text = Buffer.from(JSON.stringify(index))
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt32LE(text.length)
  appendFileSync(program, Buffer.concat([text, length]))
}

/** Lists an executable's attached files. `offset` is the position of a file's first byte in the executable. */
function listAttachedFiles(program: string): readonly (Index[number] & { readonly offset: number })[] {
  const lengthOffset = statSync(program).size - LENGTH_BYTES
  const length = readRange(program, lengthOffset, LENGTH_BYTES).readUInt32LE()
  const index: Index = JSON.parse(readRange(program, lengthOffset - length, length).toString())
  let end = lengthOffset - length - index.reduce((sum, { bytes }) => sum + bytes, 0)
  return index.map((file) => {
    end += file.bytes
    return { ...file, offset: end - file.bytes }
  })
}

/** Reads one of an executable's attached files. */
export function readAttachedFile(program: string, name: string): Buffer | undefined {
  const file = listAttachedFiles(program).find(({ path }) => path === name)
  return file && readRange(program, file.offset, file.bytes)
}

/** Extracts an executable's attached files into a folder. */
export function unpackFiles(program: string, folder: string): void {
  for (const { path, offset, bytes } of listAttachedFiles(program)) {
    const target = join(folder, path)
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, readRange(program, offset, bytes))
  }
}

function readRange(path: string, offset: number, bytes: number): Buffer {
  const file = openSync(path, 'r')
  try {
    const content = Buffer.alloc(bytes)
    readSync(file, content, 0, bytes, offset)
    return content
  } finally {
    closeSync(file)
  }
}
