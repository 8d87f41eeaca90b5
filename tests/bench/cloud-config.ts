import { lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readAccount } from '../trees/accounts.ts'
import { readManifest } from '../trees/manifest.ts'

/** The changes that the agent made to a tree, limited to those that cloud-init can reproduce. */
export interface MadeByAgent {
  readonly account: {
    readonly name: string
    readonly shell: string
    readonly groups: readonly string[]
    readonly password: string
  }
  readonly files: readonly MadeFile[]
}

/** A file that the agent created or changed. */
export interface MadeFile {
  readonly path: string
  readonly mode: number
  readonly content: Buffer
}

/** Files that both sides write through the account tools, and that are not configuration files. */
const ACCOUNT_FILES = /^\/etc\/(passwd|shadow|group|gshadow|subuid|subgid)-?$|^\/home\/|^\/var\//

/**
 * Reads the agent's changes from a tree. The cloud-config is derived from them, so both tools do the same work by
 * construction. Symlinks (the default target) are omitted, which favors cloud-init.
 */
export function readMadeByAgent(before: string, after: string, user: string, password: string): MadeByAgent {
  const old = readManifest(before)
  const files = [...readManifest(after)]
    .filter(([path, entry]) => entry.startsWith('file ') && old.get(path) !== entry && !ACCOUNT_FILES.test(path))
    .map(([path]) => ({
      path,
      mode: lstatSync(join(after, path)).mode & 0o7777,
      content: readFileSync(join(after, path)),
    }))
  const account = readAccount(after, user)
  if (account === undefined) throw new Error(`the agent did not create the account ${user}`)
  return { account: { name: user, shell: account.shell, groups: account.supplementary, password }, files }
}

/** Encodes the same changes as a cloud-config (JSON is valid YAML). */
export function encodeCloudConfig({ account, files }: MadeByAgent): string {
  const config = {
    users: [
      {
        name: account.name,
        groups: account.groups,
        shell: account.shell,
        lock_passwd: false,
        plain_text_passwd: account.password,
      },
    ],
    write_files: files.map(({ path, mode, content }) => ({
      path,
      permissions: `0${mode.toString(8)}`,
      encoding: 'b64',
      content: content.toString('base64'),
    })),
  }
  return `#cloud-config\n${JSON.stringify(config, undefined, 1)}\n`
}

/** Writes the configuration and seed that make cloud-init apply `cloudConfig` and nothing else. */
export function seedCloudInit(root: string, cloudConfig: string): void {
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const modules = 'cloud_init_modules: [write-files, users-groups]\ncloud_config_modules: []\ncloud_final_modules: []\n'
  write('etc/cloud/cloud.cfg.d/99-bench.cfg', `datasource_list: [NoCloud]\nnetwork: {config: disabled}\n${modules}`)
  write('var/lib/cloud/seed/nocloud/meta-data', 'instance-id: bench\ndsmode: local\n')
  write('var/lib/cloud/seed/nocloud/user-data', cloudConfig)
}

/**
 * Checks that a tree contains the same changes that the agent made.
 *
 * @throws on the first difference, because the two runs are then not comparable
 */
export function demandSame(root: string, made: MadeByAgent): void {
  const account = readAccount(root, made.account.name)
  if (account === undefined) throw new Error('cloud-init did not create the account')
  if (account.shell !== made.account.shell) throw new Error(`shell differs: ${account.shell}`)
  if (account.supplementary.join() !== made.account.groups.join()) {
    throw new Error(`groups differ: got ${account.supplementary.join()}, expected ${made.account.groups.join()}`)
  }
  for (const { path, mode, content } of made.files) {
    if (!readFileSync(join(root, path)).equals(content)) throw new Error(`content differs: ${path}`)
    if ((lstatSync(join(root, path)).mode & 0o7777) !== mode) throw new Error(`mode differs: ${path}`)
  }
}
