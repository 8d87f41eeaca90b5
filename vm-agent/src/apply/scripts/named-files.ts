import { posix } from 'node:path'
import type { FileResource, Resource } from '@muster/contexts/resources/resource.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { nameOf, parentOf } from '../filesystem/entry.ts'

/** A word with up to four wildcards. More could take very long to match. */
const GLOB = /^[^*?[]*(?:[*?[][^*?[]*){1,4}$/
/** Directories that hold much more than a context's files, even if it had to create them. */
const SHARED_DIRECTORY = /^(?:\/home)?\/[^/]*$/

type PathTest = (path: string) => boolean

/**
 * Returns a test of whether a script names a file, either itself or through the context's scripts that it names.
 * @param created - the directories that were created for the context's files
 */
export function findNamedFiles(text: string, resources: readonly Resource[], created: ReadonlySet<string>): PathTest {
  const unread = new Set(resources.filter((one) => one.kind === 'file').filter(isScript))
  const tests = [createPathTest(text, created)]
  // The loop also visits the tests that it adds.
  for (const isNamed of tests) {
    for (const file of [...unread].filter(({ path }) => isNamed(path))) {
      unread.delete(file)
      tests.push(createPathTest(readText(file), created))
    }
  }
  return (path) => tests.some((isNamed) => isNamed(path))
}

function isScript(file: FileResource): boolean {
  return (file.mode & 0o111) !== 0 || file.path.endsWith('.sh') || readText(file).startsWith('#!')
}

function readText({ content }: FileResource): string {
  if (content instanceof Secret) return content.reveal()
  return 'copyOf' in content ? '' : Buffer.from(content).toString()
}

function createPathTest(text: string, created: ReadonlySet<string>): PathTest {
  // Creating a directory does not read it.
  const words = [...new Set(text.replace(/\bmkdir\b[^\n;&|]*/g, '').split(/[\s'"`;&|<>()=:,]+/))]
  const absolute = words.filter((word) => word.startsWith('/')).map((word) => posix.resolve(word))
  return (path) => {
    if (/\s/.test(path) && text.includes(path)) return true
    const paths = [path, ...findOwnDirectories(path, created)]
    if (absolute.some((word) => paths.some((one) => matches(one, word)))) return true
    return words.some((word) => !word.startsWith('/') && isRelativeName(path, word))
  }
}

function findOwnDirectories(path: string, created: ReadonlySet<string>): readonly string[] {
  const parent = parentOf(path)
  return created.has(parent) && !SHARED_DIRECTORY.test(parent) ? [parent, ...findOwnDirectories(parent, created)] : []
}

/** A plain word such as `nginx` counts only for a program, and a pattern only if it is more than wildcards. */
function isRelativeName(path: string, word: string): boolean {
  const name = nameOf(path)
  if (word === name) return name.includes('.') || /\/s?bin\//.test(path)
  if (word.endsWith(`/${name}`)) return true
  const pattern = posix.basename(word)
  return GLOB.test(pattern) && /^[^\w[]*\w/.test(pattern) && matches(name, pattern)
}

function matches(path: string, word: string): boolean {
  return word === path || (GLOB.test(word) && !word.includes('{') && posix.matchesGlob(path, word))
}
