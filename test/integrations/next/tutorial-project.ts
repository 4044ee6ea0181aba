/**
 * The application of the tutorial, created by the tutorial's own commands in a temporary folder.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { expect, vi } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { packCheckout } from '../../tooling/packed.ts'

type Variables = Readonly<Record<string, string>>

const CREATE_NEXT_APP = '16.4.3'
export const NEWEST_NEXT = '16.5.3'
/**
 * npm and pnpm install nothing that was published later, which also pins indirect dependencies.
 * Advance it when package.json or these tests need a newer package.
 */
const PUBLISHED_BEFORE = '2027-01-08T11:00:00Z'
const OFFLINE = new URL('./offline.cjs', import.meta.url)
/** The limit for anything that waits for a compilation. It only ends a test that hangs. */
export const COMPILE_MS_MAX = 600_000

const tutorial = readFileSync(path.join(root, 'docs/build/tutorial.md'), 'utf8')

/** Returns the commands of the tutorial's first block that contains this text. */
export function commandsWith(text: string): string[] {
  const blocks = Array.from(tutorial.matchAll(/^```sh\n(.*?)\n```$/gms), ([, block = '']) => block)
  return (blocks.find((block) => block.includes(text)) as string).split('\n')
}

/** Returns the line of pnpm-workspace.yaml that does what the option `before` does in npm. */
export function pinForPnpm(): string {
  const minutes = Math.floor((Date.now() - Date.parse(PUBLISHED_BEFORE)) / 60_000)
  return `minimumReleaseAge: ${Math.max(minutes, 0)}\n`
}

/** Returns the tutorial's version of a file. */
export function tutorialFile(name: string): Record<string, string> {
  return { [name]: tutorial.split(`// ${name}\n`)[1]?.split('```')[0] as string }
}

/** Puts the package into a folder. `MPREG_TEST_TARBALL` names one that is already packed. */
export function packInto(folder: string): string {
  const given = process.env.MPREG_TEST_TARBALL
  const packed = given === undefined ? packCheckout() : { tarball: given, remove() {} }
  const tarball = path.join(folder, 'mpreg.tgz')
  copyFileSync(packed.tarball, tarball)
  packed.remove()
  return tarball
}

export class TutorialProject {
  readonly base = mkdtempSync(path.join(tmpdir(), 'mpreg-next-'))
  folder = this.base

  /** Runs the commands with fixed versions, and with the package packed from the checkout. */
  async setUp(commands: readonly string[]): Promise<void> {
    const tarball = packInto(this.base)
    for (const command of commands) {
      const pinned = command
        .replace('@latest', `@${CREATE_NEXT_APP}`)
        .replace('install mpreg', `install ${tarball} next@${NEWEST_NEXT}`)
      if (command.startsWith('cd ')) this.folder = path.join(this.folder, command.slice(3))
      else await this.run(pinned)
    }
  }

  read(name: string): string {
    return readFileSync(path.join(this.folder, name), 'utf8')
  }

  write(files: Variables): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(path.dirname(path.join(this.folder, name)), { recursive: true })
      writeFileSync(path.join(this.folder, name), text)
    }
  }

  /** Resolves with all that the command has printed. */
  async run(command: string, variables: Variables = {}): Promise<string> {
    const running = promisify(execFile)('sh', ['-c', command], this.#options(variables))
    const { stderr, stdout } = await running.catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`)
    })
    return stdout + stderr
  }

  /** Starts a command in a process group of its own, and waits until it has printed `sign`. */
  async start(command: string, variables: Variables = {}, sign = /Ready in/) {
    const port = variables.PORT ?? `${(await freePorts(1))[0]}`
    const options = this.#options({
      PORT: port,
      HOSTNAME: '127.0.0.1',
      // Next.js would join a `--require` with that of Plug'n'Play into one path.
      NODE_OPTIONS: `--import=${OFFLINE}`,
      ...variables,
    })
    const onLoopback = command
      .replace(/next start$/, '$& -H 127.0.0.1')
      .replace(/run dev$/, '$& -H 127.0.0.1')
      .replace(/^npm run dev/, '$& --')
    const child = spawn('sh', ['-c', `exec ${onLoopback}`], { ...options, detached: true })
    const ended = once(child, 'close').then(([code]) => code as number | null)
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (output += part))
    function signal(name: NodeJS.Signals): Promise<number | null> {
      if (child.exitCode === null && child.signalCode === null)
        process.kill(-(child.pid as number), name)
      return ended
    }
    async function printed(text: RegExp): Promise<void> {
      const isDecided = () =>
        output.search(text) >= 0 || (child.stdout.closed && child.stderr.closed)
      await vi.waitUntil(isDecided, COMPILE_MS_MAX).catch(() => {})
      expect(output).toMatch(text)
    }
    await printed(sign).catch((error) => signal('SIGKILL').then(() => Promise.reject(error)))
    return {
      port,
      url: `http://127.0.0.1:${port}`,
      output: () => output,
      printed,
      signal,
      [Symbol.asyncDispose]: async () => void (await signal('SIGKILL')),
    }
  }

  remove(): void {
    rmSync(this.base, { recursive: true, force: true })
  }

  /** The variables of the test runner are left out, because Next.js would act on them. */
  #options(variables: Variables) {
    const inherited = Object.entries(process.env).filter(
      ([name]) =>
        !/^(?:NODE_(?:ENV|OPTIONS)|VITEST|TEST$|CI$|MPREG_|DATABASE_URL|npm_config_(?:user_agent|local_prefix))/.test(
          name,
        ),
    )
    const env = {
      ...Object.fromEntries(inherited),
      PATH: [
        path.dirname(process.execPath),
        path.join(this.base, 'tools/node_modules/.bin'),
        process.env.PATH,
      ].join(path.delimiter),
      // create-next-app reads its saved answers from here.
      XDG_CONFIG_HOME: this.base,
      npm_config_before: PUBLISHED_BEFORE,
      npm_config_yes: 'true',
      npm_config_audit: 'false',
      npm_config_update_notifier: 'false',
      pnpm_config_update_notifier: 'false',
      // Yarn 1 would take an earlier tarball of the same version from its cache.
      YARN_CACHE_FOLDER: path.join(this.base, 'yarn-cache'),
      YARN_ENABLE_TELEMETRY: '0',
      DO_NOT_TRACK: '1',
      NEXT_TELEMETRY_DISABLED: '1',
      NO_COLOR: '1',
      MPREG_HOST: '127.0.0.1',
      ...variables,
    }
    return { cwd: this.folder, env }
  }
}
