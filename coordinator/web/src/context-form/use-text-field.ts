import { useEffect, useState } from 'react'

/**
 * When a field commits its text.
 * - `blur`: on blur or Enter, so that partial values are not planned on every keystroke
 * - `blur-and-clear`: the same, but the input is then cleared (for passwords)
 * - `change`: on every keystroke
 */
export type CommitMode = 'blur' | 'blur-and-clear' | 'change'

/**
 * Returns the props for a text input that commits according to `commitMode`.
 *
 * @param value - shown until the user types
 */
export function useTextField(value: string, onTyped: (text: string) => void, commitMode: CommitMode = 'blur') {
  const [typed, setTyped] = useState(value)
  useEffect(() => setTyped(value), [value])
  const commit = () => {
    if (typed === value || commitMode === 'change') return
    onTyped(typed)
    if (commitMode === 'blur-and-clear') setTyped(value)
  }
  return {
    value: typed,
    onChange: ({ currentTarget }: { currentTarget: HTMLInputElement }) => {
      setTyped(currentTarget.value)
      if (commitMode === 'change') onTyped(currentTarget.value)
    },
    onBlur: commit,
    onKeyDown: (event: { key: string }) => {
      if (event.key === 'Enter') commit()
    },
    autoComplete: 'off',
    spellCheck: false,
  }
}
