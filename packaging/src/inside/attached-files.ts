import {
  appendFileSync,
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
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

/** Extracts an executable's attached files into a folder. */
export function unpackFiles(program: string, folder: string): void {
  const source = openSync(program, 'r')
  try {
    let end = fstatSync(source).size
    const takeLast = (bytes: number): Buffer => {
      const content = Buffer.alloc(bytes)
      end -= readSync(source, content, 0, bytes, end - bytes)
      return content
    }
    const index: Index = JSON.parse(takeLast(takeLast(LENGTH_BYTES).readUInt32LE()).toString())
    for (const { path, bytes } of index.toReversed()) {
      const target = join(folder, path)
      mkdirSync(dirname(target), { recursive: true })
      writeFileSync(target, takeLast(bytes))
    }
  } finally {
    closeSync(source)
  }
}
