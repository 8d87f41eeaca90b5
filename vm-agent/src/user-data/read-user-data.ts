import { join } from 'node:path'
import { MAX_CONTEXT_BYTES } from '@muster/contexts/userdata/document.ts'
import { type ReadableText, readTransport } from '@muster/contexts/userdata/encoding/transport.ts'
import { MAX_PARTS } from '@muster/contexts/userdata/mime/mime-parser.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { namesIn, openRegular, readUpTo } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { RAW_FILE } from '../apply/cloud-init/instance-files.ts'
import { pathInRoot } from '../apply/filesystem/disk-tree.ts'
import { contextParts } from './find-context.ts'
import type { FoundUserData } from './found-user-data.ts'
import { COMPLETE, PARTS_DIRECTORY } from './user-data-files.ts'

const PART_NAME = /^part-\d{1,6}$/

/**
 * Reads the user-data: the parts that cloud-init's part handler saved, or else the whole text. Links cannot escape the
 * tree, a final link is not followed, and reads are limited to the maximum context size.
 */
export async function readUserData(root: string): Promise<FoundUserData> {
  try {
    const texts = await readParts(root)
    const raw = await readText(await pathInRoot(root, RAW_FILE)).catch((error: unknown) => {
      if (texts.length === 0) throw error
      return undefined
    })
    // The part handler gets only parts of Muster's types, but that includes parts that the message only references.
    const hasAll = texts.length > 0 && (raw === undefined || contextParts(raw.text).length <= texts.length)
    if (hasAll) return { kind: 'found', isRaw: false, texts, diagnostics: [] }
    if (raw === undefined || raw.text.trim() === '') return { kind: 'none' }
    return { kind: 'found', isRaw: true, texts: [raw.text], diagnostics: raw.diagnostics }
  } catch (error) {
    return unreadable(error)
  }
}

async function readParts(root: string): Promise<readonly string[]> {
  const directory = await pathInRoot(root, PARTS_DIRECTORY)
  const names = await namesIn(directory)
  if (!names.includes(COMPLETE)) return []
  const parts = names.filter((name) => PART_NAME.test(name)).sort(byNumber)
  if (parts.length > MAX_PARTS) throw tooMuch(`has more than ${MAX_PARTS} parts`)
  const texts: string[] = []
  let total = 0
  for (const name of parts) {
    const { text } = (await readText(join(directory, name))) ?? {}
    if (text === undefined || text.trim() === '') continue
    total += text.length
    if (total > MAX_CONTEXT_BYTES) throw tooMuch(`has more than ${MAX_CONTEXT_BYTES / 1024} KiB in its parts`)
    texts.push(text)
  }
  return texts
}

function byNumber(left: string, right: string): number {
  return Number(left.slice('part-'.length)) - Number(right.slice('part-'.length))
}

/** @returns undefined if the file does not exist or is not a regular file */
async function readText(path: string): Promise<ReadableText | undefined> {
  const file = await openRegular(path)
  if (file === undefined) return undefined
  try {
    // One byte above the limit is enough for the reader to see that there is too much.
    return await readTransport(new Uint8Array(await readUpTo(file.handle, MAX_CONTEXT_BYTES)))
  } finally {
    await file.handle.close()
  }
}

function tooMuch(what: string): ApplyError {
  return new ApplyError('too-large', `The user-data ${what}`, {
    hint: 'Host large files where the machine can download them, and reference them from the context.',
  })
}

function unreadable(error: unknown): FoundUserData {
  if (error instanceof CodedError) {
    const { code, message } = error
    const hint =
      code === 'not-text'
        ? 'The machine is left as it is. Save the context as UTF-8, and apply it with "muster-agent apply FILE".'
        : error.hint
    return { kind: 'unreadable', message: message.replace(/^The context/, 'The user-data'), hint }
  }
  const code = systemCode(error)
  if (code === undefined) throw error
  return {
    kind: 'unreadable',
    message: `The user-data cannot be read (${code})`,
    hint: 'Check the cloud-init log.',
  }
}
