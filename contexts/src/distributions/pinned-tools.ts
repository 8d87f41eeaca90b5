import { TOOL_PINS } from './tool-pins.ts'

/** The programs that are installed from conda-forge, because distributions lack them. */
export const TOOL_NAMES = ['micromamba', 'uv', 'pixi', 'rclone', 'apptainer', 'conda'] as const

/** Conda's name for each value of `uname -m`. */
export const CONDA_PLATFORMS = { x86_64: 'linux-64', aarch64: 'linux-aarch64' } as const

/** Where micromamba's makers publish the pinned archive. Once installed, it knows the address of conda-forge. */
export function micromambaUrls(architecture: keyof typeof CONDA_PLATFORMS): readonly string[] {
  const [, version, build] = /micromamba-([\d.]+)-(\w+)/.exec(TOOL_PINS[architecture].micromamba[0]) ?? []
  const platform = CONDA_PLATFORMS[architecture]
  return [
    `https://github.com/mamba-org/micromamba-releases/releases/download/${version}-${build}/micromamba-${platform}.tar.bz2`,
    `https://micro.mamba.pm/api/micromamba/${platform}/${version}`,
  ]
}
