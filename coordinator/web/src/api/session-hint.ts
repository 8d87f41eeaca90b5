const KEY = 'muster.signed-in'

/**
 * Records whether this browser has signed in. Scripts cannot read the session cookie, so this hint saves new visitors a
 * session request that would fail.
 */
export function setSignedInHint(isSignedIn: boolean): void {
  try {
    if (isSignedIn) localStorage.setItem(KEY, 'yes')
    else localStorage.removeItem(KEY)
  } catch {
    // Storage is blocked, so the session is always requested.
  }
}

/** Whether this browser might have a session. */
export function maybeSignedIn(): boolean {
  try {
    return localStorage.getItem(KEY) !== null
  } catch {
    return true
  }
}
