import type { TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import type { Trace } from '../inventory/inventory.ts'
import { textOf } from '../inventory/stored-content.ts'
import type { TargetMachine } from '../machine.ts'
import { unlessUnreadable } from '../openings/opening.ts'
import { findUnit } from './unit-files.ts'

/** How a unit's file shows that it protects the machine. @see systemd.special(7) */
const SIGNS = [
  // It must be in force before the network, the other services or sshd start: firewalls, AppArmor, sshguard.
  /^Before=(?:.* )?(?:network-pre\.target|sshd?\.service)/m,
  // It belongs to a security module of the kernel: AppArmor, SELinux, auditd.
  /^Condition(?:Security=[^!]|KernelCommandLine=!audit=)/m,
  // It maintains rules in a firewall, and is restarted with it: fail2ban.
  /^(?:PartOf|BindsTo)=(?:.* )?(?:firewalld|nftables|ip6?tables|ufw)\.service/m,
]
/** Protections whose unit files may show none of the signs. */
const KNOWN =
  /^(?:ufw|firewalld|nftables|netfilter-persistent|ip6?tables|apparmor|auditd|fail2ban|crowdsec.*|fapolicyd|usbguard|clamav-.*|unattended-upgrades|dnf-automatic.*)\./
/** Captures NAME in /etc/NAME/…, /etc/NAME.conf, /etc/NAME.d/…, /etc/default/NAME and /etc/sysconfig/NAME. */
export const CONFIGURATION = /^\/etc\/(?:default\/|sysconfig\/)?(\w[\w-]*)(?:$|[./])/
/** The settings that are not named after their protection. */
const OTHER_NAMES = Object.entries({
  'netfilter-persistent': /^\/etc\/iptables\//,
  iptables: /^\/etc\/sysconfig\/ip6?tables/,
  'clamav-freshclam': /^\/etc\/clamav\//,
  'unattended-upgrades': /^\/etc\/apt\/apt\.conf\.d\/.*(?:unattended|auto-upgrades|periodic)/,
  'dnf-automatic': /^\/etc\/dnf\/automatic\.conf$/,
})
/** Protections without a unit: their files, and the lines that harden. None of these can refuse a login by key. */
const HARDENING: readonly (readonly [files: RegExp, line: RegExp])[] = [
  [/^\/etc\/sysctl\./, /(?:_restrict|_disabled|ptrace_scope|protected_\w+|rp_filter|syncookies|_va_space)\s*=\s*[1-9]/],
  [/^\/etc\/sysctl\./, /(?:_redirects|_source_route|suid_dumpable)\s*=\s*0/],
  [/^\/etc\/modprobe\.d\//, /^install \S+ \S*\/(?:true|false)/],
  [/^\/etc\/pam\.d\//, /pam_(?:faillock|faildelay|pwquality|pwhistory)\.so/],
  [/^\/etc\/security\/(?:faillock|pwquality|pwhistory)\./, /\w/],
]
const PATH = /\/[^\s"';]+/g
const OWN_UNITS = '/etc/systemd/system'
/** Captures the service that a unit file or a drop-in defines. */
const UNIT_FILE = /^\/etc\/systemd\/system\/(\w[\w.:-]*\.service)(?:\.d\/[^/]+)?$/

/** Returns the installed protection that reads a file: as its settings, as its unit, or because its unit names it. */
export async function findProtectionOf(tree: TreeReader, path: string): Promise<string | undefined> {
  const name = CONFIGURATION.exec(path)?.[1]?.slice(0, 200)
  const others = OTHER_NAMES.flatMap(([other, files]) => (files.test(path) ? other : []))
  for (const unit of name === undefined ? [] : [name, `${name}d`, ...others].map((one) => `${one}.service`))
    if ((await findUnit(tree, unit)).found === 'unit' && (await isProtection(tree, unit))) return unit
  const defined = UNIT_FILE.exec(path)?.[1]
  if (defined !== undefined) return (await isProtection(tree, defined)) ? defined : undefined
  for (const unit of await tree.names(await resolveInRoot(tree, OWN_UNITS))) {
    const lookup = UNIT_FILE.test(`${OWN_UNITS}/${unit}`) ? await findUnit(tree, unit) : undefined
    const named: readonly string[] = lookup?.found === 'unit' ? (lookup.file.text.match(PATH) ?? []) : []
    if (named.includes(path) && (await isProtection(tree, unit))) return unit
  }
  return undefined
}

/** Whether a context has added a line to a file that hardens the kernel or the rules for passwords. */
export async function hardensSystem(path: string, traces: readonly Trace[], machine: TargetMachine): Promise<boolean> {
  const { tree, inventory } = machine
  const signs = HARDENING.flatMap(([files, line]) => (files.test(path) ? line : []))
  const text = signs.length === 0 ? undefined : await unlessUnreadable(() => readOptionalText(tree, path))
  const isAddedBy = (trace: Trace, line: string) => {
    if (trace.of === 'lines') return trace.change.ranges.some(({ added }) => added.includes(inventory.hashLine(line)))
    const original = trace.of === 'entry' && trace.content !== null ? inventory.kept(trace.content) : undefined
    return trace.of === 'entry' && (original === undefined || !textOf(original).split('\n').includes(line))
  }
  const lines =
    text?.split('\n').filter((line) => !/^\s*[#;]/.test(line) && signs.some((sign) => sign.test(line))) ?? []
  return lines.some((line) => traces.some((trace) => isAddedBy(trace, line)))
}

/**
 * Whether a unit protects the machine, so that leaving a context must not stop it. That includes a homemade firewall: a
 * one-shot unit whose commands or scripts load rules that drop packets. Muster's own units leave with what they limit.
 */
export async function isProtection(tree: TreeReader, unit: string): Promise<boolean> {
  if (unit.startsWith('muster-')) return false
  if (KNOWN.test(unit)) return true
  const lookup = await findUnit(tree, unit)
  if (lookup.found !== 'unit') return false
  const { text } = lookup.file
  if (SIGNS.some((sign) => sign.test(text))) return true
  if (!/^Type=oneshot/m.test(text)) return false
  const commands = text.match(/^ExecStart=.*/gm)?.join('\n') ?? ''
  const paths = commands.match(PATH)?.filter((path) => !path.startsWith('/usr/bin/')) ?? []
  const scripts = await Promise.all(paths.map((path) => unlessUnreadable(() => readOptionalText(tree, path))))
  const all = [commands, ...scripts].join('\n')
  return /\b(?:ip6?tables|nft)\b/.test(all) && /\b(?:drop|reject)\b/i.test(all)
}

/** Explains in a plan why a protection remains. */
export function formatProtection(unit: string): string {
  return `${unit} stays on, because it protects the machine`
}
