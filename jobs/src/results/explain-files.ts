import { basename, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { followLinks, pathsIn, readFirstBytes } from '@muster/runtime/workstation/inspect-file.ts'
import { statsOf } from '../laptop/project-state.ts'
import type { RunRecord } from '../submit/run-record.ts'

/** Returns the next step if a job failed because its files differ from the laptop's. @param output - its end; untrusted */
export function explainFileFailure(
  { folder, command, options }: Pick<RunRecord, 'folder' | 'command' | 'options'>,
  output: string,
): string | undefined {
  const program = command.find((arg) => arg.startsWith('./') || arg.endsWith('.sh'))
  const isMissing = /No such file|not found|does not exist/i.test(output)
  if (/while loading shared libraries|Exec format error|cannot execute binary file|version `GLIBC/.test(output))
    return 'A program was built for another system. Build it in a job, as with "muster run -- make -B". If the worker lacks a compiler or a library, list that in an environment.yml.'
  if (program !== undefined && isMissing && /^#!.*\r\n/.test(readFirstBytes(join(folder, program)).toString('latin1')))
    return printable(`${program} has the line endings of Windows. Convert it with dos2unix.`)
  if (isMissing && /(^|[\s'"‘])\.\.\//.test(output))
    return 'Only the project is copied. Include the folder above it with --project .., or add an input with --data ../PATH'
  if (output.includes('Invalid cross-device link'))
    return 'A task cannot rename a folder that was uploaded. Use mv or shutil.move, which copy it instead.'
  const denied = output.split('\n').findLast((line) => /Permission denied|Read-only file system/.test(line))
  const data = options.data?.find((path) => denied?.includes(basename(path)))
  if (data !== undefined)
    return printable(`${data} is read-only, because jobs share what --data names. Write to another folder.`)
  const large = pathsIn(folder).find((path) => statsOf(path)?.isSymbolicLink() && denied?.includes(basename(path)))
  if (large !== undefined)
    return printable(`A large folder outside the project is read-only. Add --allow-write ${followLinks(large)}`)
  return denied?.includes('../')
    ? 'A large folder outside the project is read-only. Add --allow-write ../PATH'
    : undefined
}
