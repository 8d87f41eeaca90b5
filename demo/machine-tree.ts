import { execFile } from 'node:child_process'
import { copyFile, mkdir, realpath, symlink, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)

/**
 * Creates the demo machine's root directory. It has the files that contexts modify, plus a shell and a few tools
 * (copied from the host with their libraries) so that context scripts can run.
 *
 * @throws the signal's reason when aborted
 */
export async function makeMachineTree(root: string, signal: AbortSignal): Promise<void> {
  for (const folder of FOLDERS) await mkdir(join(root, folder), { recursive: true })
  for (const [path, file] of Object.entries(FILES)) {
    await mkdir(dirname(join(root, path)), { recursive: true })
    await writeFile(join(root, path), file.text, { mode: file.mode })
  }
  await symlink('usr/bin', join(root, 'bin'))
  await symlink('usr/lib', join(root, 'lib'))
  await symlink('usr/lib64', join(root, 'lib64'))
  await copyPrograms(PROGRAMS, root, signal)
  await symlink('bash', join(root, 'usr/bin/sh'))
}

const FOLDERS = [
  'dev',
  'etc/cernvm',
  'etc/cvmfs/config.d',
  'etc/profile.d',
  'etc/skel',
  'etc/systemd/system',
  'home',
  'proc',
  'root',
  'run',
  'sys',
  'tmp',
  'usr/bin',
  'usr/lib/systemd/system',
  'usr/lib64',
  'var/lib',
  'var/log',
]

const PROGRAMS = [
  'bash',
  'cat',
  'chmod',
  'chown',
  'cp',
  'grep',
  'id',
  'ln',
  'ls',
  'mkdir',
  'mktemp',
  'ps',
  'rm',
  'touch',
]

/** A no-op script for tools that contexts call but that have nothing to do in the demo. */
const STUB_SCRIPT = '#!/bin/sh\nexit 0\n'

const FILES: Readonly<Record<string, { readonly text: string; readonly mode: number }>> = {
  'etc/passwd': {
    text: 'root:x:0:0:root:/root:/bin/bash\nnobody:x:65534:65534:nobody:/nonexistent:/bin/false\n',
    mode: 0o644,
  },
  'etc/group': { text: 'root:x:0:\nusers:x:100:\ndocker:x:101:\nnogroup:x:65534:\n', mode: 0o644 },
  'etc/shadow': { text: 'root:*:20000:0:99999:7:::\nnobody:*:20000:0:99999:7:::\n', mode: 0o640 },
  'etc/gshadow': { text: 'root:*::\nusers:*::\ndocker:*::\nnogroup:*::\n', mode: 0o640 },
  'etc/login.defs': {
    text: 'UID_MIN 1000\nUID_MAX 60000\nSYS_UID_MIN 101\nSYS_UID_MAX 999\nGID_MIN 1000\nGID_MAX 60000\nSYS_GID_MIN 101\nSYS_GID_MAX 999\nHOME_MODE 0700\nENCRYPT_METHOD SHA512\n',
    mode: 0o644,
  },
  'etc/shells': { text: '/bin/sh\n/bin/bash\n', mode: 0o644 },
  'etc/hostname': { text: 'muster-vm\n', mode: 0o644 },
  'etc/hosts': { text: '127.0.0.1 localhost\n', mode: 0o644 },
  'etc/os-release': { text: 'ID=muster-demo\nVERSION_ID=1\nPRETTY_NAME="Muster demo machine"\n', mode: 0o644 },
  'etc/skel/.bashrc': { text: '# ~/.bashrc: read by interactive bash\n', mode: 0o644 },
  'etc/skel/.profile': { text: '# ~/.profile: read by login shells\n', mode: 0o644 },
  'usr/bin/cvmfs_config': { text: STUB_SCRIPT, mode: 0o755 },
  'usr/lib/systemd/system/autofs.service': {
    text: '[Unit]\nDescription=Automounter\n\n[Service]\nExecStart=/usr/sbin/automount\n\n[Install]\nWantedBy=multi-user.target\n',
    mode: 0o644,
  },
  'usr/lib/systemd/system/ssh.service': {
    text: '[Unit]\nDescription=OpenSSH server\n\n[Service]\nExecStart=/usr/sbin/sshd -D\n\n[Install]\nWantedBy=multi-user.target\nAlias=sshd.service\n',
    mode: 0o644,
  },
}

/** Copies programs and their shared libraries, skipping programs that are not installed. */
async function copyPrograms(names: readonly string[], root: string, signal: AbortSignal): Promise<void> {
  const paths = await linesOf('sh', ['-c', 'for name; do command -v "$name"; done; :', 'sh', ...names], signal)
  for (const path of paths) await copyFile(await realpath(path), join(root, 'usr/bin', basename(path)))
  const loads = (await linesOf('ldd', paths, signal)).flatMap((line) => /\/\S+(?= \(0x)/.exec(line) ?? [])
  for (const library of new Set(loads)) {
    signal.throwIfAborted()
    const target = join(root, library)
    await mkdir(dirname(target), { recursive: true })
    await copyFile(library, target)
  }
}

async function linesOf(program: string, args: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
  const { stdout } = await run(program, args, { signal })
  return stdout.trim().split('\n')
}
