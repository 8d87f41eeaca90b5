import { digestText } from '@muster/contexts/context/digest.ts'
import type { Static } from 'typebox'
import { Type } from 'typebox'
import { ApplyError } from '../apply-error.ts'

const Common = {
  /** The unit, account, group or key that it is about, as a script would name it. */
  subject: Type.String(),
  /** Whether the script's text contained the subject. A version that no longer does has dropped the opening. */
  isNamed: Type.Optional(Type.Boolean()),
}

/** A unit that was enabled or started. */
export const UnitOpening = Type.Object({
  ...Common,
  type: Type.Literal('unit'),
  unit: Type.String(),
  links: Type.Array(Type.Object({ path: Type.String(), target: Type.String() })),
  isStarted: Type.Boolean(),
  /** Whether its file comes from a package. */
  isPackaged: Type.Boolean(),
})

/** Programs in the background. The subject is the unit that contains them. */
const ProgramsOpening = Type.Object({
  ...Common,
  type: Type.Literal('programs'),
  /** Set for a login session, whose name is reused after a reboot. */
  bootId: Type.Optional(Type.String()),
})

/** A new account. */
const AccountOpening = Type.Object({ ...Common, type: Type.Literal('account') })
/** A new member of the group that is the subject. */
const MemberOpening = Type.Object({ ...Common, type: Type.Literal('member'), user: Type.String() })
/** The password field of an account, before and after the script. */
const PasswordOpening = Type.Object({
  ...Common,
  type: Type.Literal('password'),
  before: Type.String(),
  after: Type.String(),
})

/** Another setting that allows or blocks an existing account's logins, named as its option of `usermod`. */
const LoginOpening = Type.Object({
  ...PasswordOpening.properties,
  type: Type.Literal('login'),
  setting: Type.Enum(['expiredate', 'shell']),
})

/** A change to a file that controls access. The texts are Latin-1, and may be parts of the file. */
const LinesOpening = Type.Object({
  ...Common,
  type: Type.Literal('lines'),
  path: Type.String(),
  before: Type.String(),
  after: Type.String(),
  attributes: Type.Object({ mode: Type.Integer(), uid: Type.Integer(), gid: Type.Integer() }),
})

/** A TCP port on which something began to listen. It is only checked, because its unit or program is what closes it. */
const PortOpening = Type.Object({ ...Common, type: Type.Literal('port'), isOwn: Type.Boolean() })

export const Opening = Type.Union([
  UnitOpening,
  ProgramsOpening,
  AccountOpening,
  MemberOpening,
  PasswordOpening,
  LoginOpening,
  LinesOpening,
  PortOpening,
])
/**
 * A way into the machine that a script has opened: a login, a privilege or a running program. It is found by comparing
 * the machine before and after the script, closed when the script's context leaves, and opened again when it returns.
 * A login that the script has blocked is treated alike, because it may be the only one left after an undo.
 */
export type Opening = Static<typeof Opening>
/** One type of opening. */
export type OpeningOf<T extends Opening['type']> = Extract<Opening, { type: T }>
/** Whether an opening is in effect. */
export type OpeningState = 'open' | 'closed'

/** Returns the key under which the run state has the state of a unit's opening. */
export function unitOpeningKey(unit: string): string {
  return `opened:${unit}`
}

/** Returns the key under which the run state has an opening's state. It contains no secret. */
export function openingKey(opening: Opening): string {
  if (opening.type === 'unit') return unitOpeningKey(opening.unit)
  const { isNamed: _, ...identity } = opening
  return `opened:${opening.type}:${digestText(JSON.stringify(identity)).slice(0, 12)}`
}

/** Removes repetitions. The first entry for a unit stays, because a later run finds that unit already enabled. */
export function distinctOpenings(openings: readonly Opening[]): Opening[] {
  return [...Map.groupBy(openings, openingKey).values()].flatMap(
    (same) => same.find((one) => one.type !== 'unit' || one.links.length > 0) ?? same.slice(0, 1),
  )
}

/** Whether a text contains a name, other than as a part of a longer one. */
export function mentions(text: string, name: string): boolean {
  return new RegExp(`(?<![A-Za-z0-9])${RegExp.escape(name)}(?![A-Za-z0-9])`).test(text)
}

/** Returns undefined if a path cannot be read safely. A user's odd file must not stop the scripts of a context. */
export async function unlessUnreadable<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read()
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    return undefined
  }
}
