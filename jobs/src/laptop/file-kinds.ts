import { basename, extname } from 'node:path'
import { foldPath } from '@muster/runtime/workstation/inspect-file.ts'

/* What a file's name says about whether it can run. Case and Unicode variants count, as they do on a Mac. */

const namesIn = (text: string) => new Set(text.split(/\s+/))

/** Source code, scripts, and the rules of build and workflow tools. */
const CODE_EXTENSIONS = namesIn(
  `py pyw pyx pxd ipy sage r rmd rnw qmd jl m wl wls do ado sas sps ncl gp gnuplot sql stan
  sh bash zsh fish csh tcsh ksh env command bat cmd ps1 psm1 vbs sbatch slurm pbs sub awk sed tcl pl pm rb php lua vim el
  c h cc cpp cxx c++ hh hpp hxx cu cuh hip cl f for f77 f90 f95 f03 f08 asm rs go zig nim swift cs fs hs ml lisp scm clj
  java kt kts scala sbt groovy gradle js mjs cjs jsx ts mts cts tsx
  mk mak make cmake ninja am ac m4 bzl bazel nix tf csproj gemspec smk nf wdl cwl dockerfile context desktop`,
)
/** Files that a tool runs, or takes its commands or packages from, because of their name. */
const CODE_NAMES = [
  /^((gnu)?make|snake|just|rake|gem|docker|container|vagrant|jenkins|proc|brew)file(\.|$)/,
  /^(build|workspace|configure|sconstruct|sconscript|makevars|mlproject|meson\.build|nextflow\.config)$/,
  /^(cmake(lists|cache)|conanfile|.*(requirements|constraints).*|entry_points|runtime|apt)\.txt$/,
  /^(package(-lock)?|npm-shrinkwrap|composer|deno|kernel|nx|turbo|vcpkg|compile_commands|cmake(user)?presets)\.json$/,
  /^(pyproject|pylock|pixi|uv|poetry|pytest|tox|cargo|rust-toolchain|mise|(julia)?(project|manifest))\.toml$/,
  /^(environment|conda-lock|(docker-)?compose(\.override)?|taskfile|dvc|mkdocs|_quarto|lefthook|pnpm-.*)\.ya?ml$/,
  /^((uv|poetry|pdm|pixi|renv|cargo|yarn)\.lock|pipfile(\.lock)?|go\.(mod|work)|pom\.xml|build\.xml)$/,
  /^(setup\.cfg|(tox|pytest)\.ini|pip\.conf|(bash|zsh|vim|latexmk)rc|bash_(profile|aliases)|[rz]profile)$/,
]
/** Anywhere else, this is a model of PyTorch's. */
const PYTHON_PATH_FILE = /(^|\/)(site|dist)-packages\/[^/]*\.pth$/
/** What is loaded or started without being executable. */
const COMPILED = /\.(so(\.\d+)*|dylib|dll|exe|com|msi|lnk|py[cdoz]|whl|egg|class|jar|node|wasm|mex\w*|oct)$/

const nameOf = (path: string) => foldPath(basename(path))

/** Whether a name is that of source code, of a script, or of a file that a tool runs, such as `Makefile`. */
export function isCode(path: string): boolean {
  const name = nameOf(path)
  if (CODE_EXTENSIONS.has(extname(name).slice(1))) return true
  return CODE_NAMES.some((pattern) => pattern.test(name)) || PYTHON_PATH_FILE.test(foldPath(path))
}

/** Whether a name is that of a built library or program. Most programs have no extension, so only their content shows it. */
export function isCompiled(path: string): boolean {
  return COMPILED.test(nameOf(path))
}
