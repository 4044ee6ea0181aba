/** Bun and Deno from their makers' npm packages, installed once into the user's cache folder. */
import { globSync } from 'node:fs'
import path from 'node:path'
import { installCached } from '../tools/installed-tools.ts'

export const RUNTIME_VERSIONS = { bun: '1.5.0', deno: '2.9.10' }
export const RUNTIME_NAMES = ['bun', 'deno'] as const
/** These variables turn off crash reports and update checks. */
export const QUIET = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }

export interface Runtime {
  readonly program: string
  /** The arguments before the file to run. They keep the runtime from downloading packages. */
  readonly args: readonly string[]
}

const LAUNCHES = {
  bun: { pattern: '@oven/*/bin/bun{,.exe}', args: ['--no-install'] },
  deno: {
    pattern: '@deno/*/deno{,.exe}',
    args: ['run', '--allow-all', '--no-lock', '--cached-only'],
  },
}

export function installRuntime(name: keyof typeof LAUNCHES): Runtime {
  const cwd = path.join(installCached('mpreg-test-runtimes', RUNTIME_VERSIONS), 'node_modules')
  const { args, pattern } = LAUNCHES[name]
  // An old npm also installs the variant for musl, which has a longer name.
  const [file] = globSync(pattern, { cwd }).sort((a, b) => a.length - b.length)
  if (file === undefined) throw new Error(`npm has no ${name} for this platform`)
  return { program: path.join(cwd, file), args }
}
