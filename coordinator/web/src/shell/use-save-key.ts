import { useHotkeys } from '@mantine/hooks'

/** Calls `save` on Ctrl+S (Command+S on macOS) regardless of focus, and suppresses the browser's save dialog. */
export function useSaveKey(save: () => void): void {
  useHotkeys([['mod+S', save]], [], true)
}
