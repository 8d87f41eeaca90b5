/** The last line of an error about a name that is unknown, and that an earlier release may have had. */
export const UPGRADE_NOTES = 'If it worked before, see "Upgrading" in Muster’s CHANGELOG.md.'
