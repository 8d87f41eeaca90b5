import type { Clock } from '@muster/runtime/time/clock.ts'
import type { ConsoleMode } from '../agent/agent-settings.ts'
import { createPathDevice, createStreamDevice, isVirtualTerminal, type OutputStream } from './device.ts'
import { createIssueSurface } from './issue.ts'
import type { RenderOptions } from './render.ts'
import { type ConsoleSurface, createScreenSurface, createSerialSurface } from './surface.ts'

/** The agent's console settings. */
export interface SurfaceSettings {
  /** A path, `stdout` or `none`. */
  readonly console: string
  readonly consoleMode: ConsoleMode
  readonly issue: string | undefined
}

/** Dependencies of surfaces. */
export interface SurfaceDeps {
  readonly clock: Clock
  readonly stdout: OutputStream & { readonly isTTY?: boolean }
  /** Whether this process's locale supports Unicode. */
  readonly isUnicode: boolean
  readonly renderOptions: () => RenderOptions
  /** Makes login prompts read the issue file again. */
  readonly reloadIssue: () => Promise<void>
}

/** The console outputs to draw. `drawsOnStdout` is set if one of them takes over this process's terminal. */
export interface ChosenSurfaces {
  readonly surfaces: readonly ConsoleSurface[]
  readonly drawsOnStdout: boolean
}

/**
 * Chooses the console outputs. In `auto` mode, it uses a screen if the device can be redrawn and serial output
 * otherwise.
 */
export function chooseSurfaces(deps: SurfaceDeps, settings: SurfaceSettings): ChosenSurfaces {
  const { console: target, consoleMode: mode, issue } = settings
  const issues = issue === undefined ? [] : [createIssueSurface({ reload: deps.reloadIssue }, issue)]
  if (target === 'none') return { surfaces: issues, drawsOnStdout: false }
  const isStdout = target === 'stdout'
  const canRedraw = isStdout ? deps.stdout.isTTY === true : isVirtualTerminal(target)
  const isScreen = mode === 'screen' || (mode === 'auto' && canRedraw)
  const device = isStdout ? createStreamDevice(deps.stdout, deps.isUnicode) : createPathDevice(deps, target)
  const surface = isScreen ? createScreenSurface(device, deps.renderOptions) : createSerialSurface(device)
  return { surfaces: [surface, ...issues], drawsOnStdout: isScreen && isStdout }
}
