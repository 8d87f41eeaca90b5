import { existsSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { followLinks, pathBelow, readStart, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import ignore, { type Ignore } from 'ignore'
import { ifGitSucceeds, openGit } from './git.ts'

/** What git makes of a file. One whose changes the user has hidden with `git update-index` counts as ignored. */
export type GitState = 'tracked' | 'untracked' | 'ignored'

/** Returns the state of a file, by its path relative to one folder. */
export type GitView = (path: string) => GitState

/**
 * Finds out what git ignores in a real folder. Submodules and other repositories inside it have their own rules.
 *
 * @param root - the project. If git ignores all of it, it is not a part of the repository around it
 */
export function openGitView(environment: Environment, folder: string, root: string): GitView {
  const home = followLinks(environment.home)
  // A repository of dotfiles in the home usually ignores everything else.
  const top = withParents(folder).find((one) => pathBelow(one, home) === undefined && existsSync(join(one, '.git')))
  const listed = top === undefined ? undefined : listUnignored(environment, top, folder)
  if (listed === undefined) return readIgnoreFiles(top ?? (pathBelow(root, folder) ? root : folder), folder)
  if (listed.size === 0 && folder === root && top !== folder) return readIgnoreFiles(folder, folder)

  const nested = new Map<string, GitView>()
  const stateOf = (path: string) => listed.get(path.normalize('NFC'))
  return (path) => {
    const state = stateOf(path)
    // git lists a repository inside its own as one entry.
    const inner = state === undefined ? withParents(dirname(path)).find((one) => stateOf(one)) : undefined
    if (inner === undefined) return state ?? 'ignored'
    if (!existsSync(join(folder, inner, '.git'))) return 'ignored'
    const view = nested.getOrInsertComputed(inner, () => openGitView(environment, join(folder, inner), root))
    return view(relative(inner, path))
  }
}

/** Lists the files of a folder that git does not ignore. Undefined if git is missing or fails. */
function listUnignored(environment: Environment, top: string, folder: string) {
  const command = ['ls-files', '-z', '-v', '--cached', '--others', '--exclude-standard']
  const stdout = ifGitSucceeds(() => openGit(environment, top, folder)(command))
  if (stdout === undefined) return undefined
  const stateOf = (tag = ''): GitState => (tag === '?' ? 'untracked' : /[HM]/.test(tag) ? 'tracked' : 'ignored')
  // On a Mac, git and the disk may compose a name's accents differently.
  const entries = stdout
    .toString()
    .normalize('NFC')
    .matchAll(/(.) ([^\0]+?)\/?\0/g)
  return new Map(entries.map(([, tag, path = '']) => [path, stateOf(tag)]))
}

/** Without a repository or without git, as in an unpacked archive, the `.gitignore` files from `top` down still count. */
function readIgnoreFiles(top: string, folder: string): GitView {
  const known = new Map<string, readonly (readonly [string, Ignore])[]>()
  function rulesIn(parent: string): readonly (readonly [string, Ignore])[] {
    return known.getOrInsertComputed(parent, () => {
      const text = readStart(join(parent, '.gitignore'))
      const own = text === '' ? [] : [[parent, ignore({ allowRelativePaths: true }).add(text)] as const]
      return parent === top ? own : [...own, ...rulesIn(dirname(parent))]
    })
  }
  return (path) => {
    const file = join(folder, path)
    const verdicts = rulesIn(dirname(file)).map(([parent, rules]) => rules.test(relative(parent, file)))
    return verdicts.find(({ ignored, unignored }) => ignored || unignored)?.ignored ? 'ignored' : 'untracked'
  }
}
