/** A released version of Muster, whose stored data every later version must open. */
export interface Release {
  readonly version: string
  readonly commit: string
}

/** All releases, oldest first. */
export const RELEASES: readonly Release[] = [
  { version: '0.4.0', commit: '73c9fa593' },
  { version: '0.5.0', commit: 'e94172094' },
]
