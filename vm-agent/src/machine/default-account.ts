import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { DefaultAccount } from '@muster/contexts/resources/facts.ts'
import { type ConfigNode, childOf, scalarsIn } from '@muster/contexts/userdata/config-node.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { TreeReader } from './small-file.ts'

const CONFIG = '/etc/cloud/cloud.cfg'
const MAX_FILES = 100

/** Reads `system_info.default_user` from the machine's cloud-init, where a later file overrides an earlier one's keys. */
export async function readDefaultAccount(reader: TreeReader, root: string): Promise<DefaultAccount | undefined> {
  const names = await readdir(join(root, `${CONFIG}.d`)).catch(() => [])
  const dropIns = names.filter((name) => name.endsWith('.cfg')).toSorted()
  const settings: (ConfigNode | undefined)[] = []
  for (const path of [CONFIG, ...dropIns.slice(-MAX_FILES).map((name) => `${CONFIG}.d/${name}`)]) {
    const text = await reader.read(path)
    if (text?.includes('default_user') !== true) continue
    const [part] = decodeContext(`#cloud-config\n${text.replace(/^#.*/gm, '')}`).cloudConfigs
    settings.push(childOf(childOf(part?.root, 'system_info'), 'default_user'))
  }
  const textsOf = (key: string) => {
    const node = settings.map((one) => childOf(one, key)).findLast((one) => one !== undefined)
    return scalarsIn(node).flatMap(({ scalar: { value, text } }) => (typeof value === 'string' ? text : []))
  }
  const [name] = textsOf('name')
  if (name === undefined) return undefined
  const groups = textsOf('groups').join(',').replaceAll(' ', '')
  return { name, gecos: textsOf('gecos')[0], groups, sudo: textsOf('sudo')[0], shell: textsOf('shell')[0] }
}
