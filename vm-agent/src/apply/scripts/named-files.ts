import { posix } from 'node:path'
import type { FileResource, Resource } from '@muster/contexts/resources/resource.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { nameOf, parentOf } from '../filesystem/entry.ts'

/** A token with up to four wildcards. More could take very long to match. */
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
  const tokens = [...new Set(text.replace(/\bmkdir\b[^\n;&|]*/g, '').split(/[\s'"`;&|<>()=:,]+/))]
  const absolute = tokens.filter((token) => token.startsWith('/')).map((token) => posix.resolve(token))
  return (path) => {
    if (/\s/.test(path) && text.includes(path)) return true
    const paths = [path, ...findOwnDirectories(path, created)]
    if (absolute.some((token) => paths.some((one) => matches(one, token)))) return true
    return tokens.some((token) => !token.startsWith('/') && isRelativeName(path, token))
  }
}

function findOwnDirectories(path: string, created: ReadonlySet<string>): readonly string[] {
  const parent = parentOf(path)
  return created.has(parent) && !SHARED_DIRECTORY.test(parent) ? [parent, ...findOwnDirectories(parent, created)] : []
}

/** A plain word such as `nginx` counts only for a program, and a pattern only if it is more than wildcards. */
function isRelativeName(path: string, token: string): boolean {
  const name = nameOf(path)
  if (token === name) return name.includes('.') || /\/s?bin\//.test(path)
  if (token.endsWith(`/${name}`)) return true
  const pattern = posix.basename(token)
  return GLOB.test(pattern) && /^[^\w[]*\w/.test(pattern) && matches(name, pattern)
}

function matches(path: string, token: string): boolean {
  return token === path || (GLOB.test(token) && !token.includes('{') && posix.matchesGlob(path, token))
}
