/**
 * The entry at a path, without following links. `mtimeMs` is fractional epoch milliseconds. `other` is a device, socket
 * or pipe, which the agent never creates.
 */
export type Entry = FileEntry | DirectoryEntry | LinkEntry | OtherEntry

/** Numeric user and group ID. */
export interface Owner {
  readonly uid: number
  readonly gid: number
}

/** A regular file; `size` in bytes. */
export interface FileEntry extends Owner {
  readonly type: 'file'
  readonly mode: number
  readonly size: number
  readonly mtimeMs: number
  /**
   * The file may be a hard link planted by another user (see `isForeign`), so its content and attributes are untrusted.
   * @default false
   */
  readonly isForeign?: boolean
}

/** A regular file and its content, read from the same handle. */
export interface FileContent {
  readonly entry: FileEntry
  readonly content: Uint8Array
}

/** A directory. */
export interface DirectoryEntry extends Owner {
  readonly type: 'directory'
  readonly mode: number
  readonly mtimeMs: number
}

/** A symbolic link. Its mode is irrelevant. */
export interface LinkEntry extends Owner {
  readonly type: 'link'
  readonly target: string
}

/** A device, socket or pipe. */
export interface OtherEntry extends Owner {
  readonly type: 'other'
  readonly mode: number
}

/**
 * Reads a machine's file tree. All paths are canonical (absolute, without links, `.` or `..`), as returned by
 * `resolveInRoot`. A path whose parent is not a directory does not exist.
 */
export interface TreeReader {
  entry(path: string): Promise<Entry | undefined>
  /**
   * @param limit - maximum size in bytes
   * @throws {ApplyError} too-large, not-permitted, write-failed
   */
  file(path: string, limit: number): Promise<FileContent>
  /** Like `file`, but returns only the content. */
  content(path: string, limit: number): Promise<Uint8Array>
  /** Sorted names in a directory; empty if it does not exist. */
  names(path: string): Promise<readonly string[]>
}

/** Content of a new file: either bytes, or a `produce` function that fills the empty file at a host path. */
export type NewContent = Uint8Array | { readonly size: number; readonly produce: (hostPath: string) => Promise<void> }

/**
 * One change to one directory entry, whose parents must exist. `owner: undefined` keeps the kernel's default.
 * - `write` creates or replaces a file (never a directory)
 * - `directory` creates a directory
 * - `link` creates a symbolic link, replacing a link or file
 * - `remove` deletes a file, link or empty directory
 * - `attributes` sets the mode and owner of an existing entry (only the owner of a link)
 */
export type Mutation =
  | {
      readonly do: 'write'
      readonly path: string
      readonly content: NewContent
      readonly mode: number
      readonly owner: Owner | undefined
      readonly mtimeMs?: number
    }
  | { readonly do: 'directory'; readonly path: string; readonly mode: number; readonly owner: Owner | undefined }
  | { readonly do: 'link'; readonly path: string; readonly target: string; readonly owner: Owner | undefined }
  | { readonly do: 'remove'; readonly path: string }
  | { readonly do: 'attributes'; readonly path: string; readonly mode: number; readonly owner: Owner | undefined }

/** Formats an entry's type, mode, owner, size and link target as a short string for comparison. */
export function attributesOf(entry: Entry): string {
  const owner = `${entry.uid}:${entry.gid}`
  switch (entry.type) {
    case 'link':
      return `link ${owner} ${entry.target}`
    case 'file':
      return `file ${entry.mode.toString(8)} ${owner} ${entry.size}`
    default:
      return `${entry.type} ${entry.mode.toString(8)} ${owner}`
  }
}

/** Last component of a canonical path. */
export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** Parent directory of a canonical path. The parent of `/` is `/`. */
export function parentOf(path: string): string {
  const end = path.lastIndexOf('/')
  return end <= 0 ? '/' : path.slice(0, end)
}

/** Joins a canonical directory and a name. */
export function childOf(directory: string, name: string): string {
  return directory === '/' ? `/${name}` : `${directory}/${name}`
}
