import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { Application } from '../tools/programs.ts'
import { installRuntime, QUIET, type Runtime } from './installed-runtimes.ts'

/** A folder with the files of programs/, which Bun or Deno runs. */
export class RuntimeApplication extends Application {
  readonly #runtime: Runtime
  readonly #command: string

  constructor(project: string, name: 'bun' | 'deno') {
    const manifest = JSON.stringify({ dependencies: { mpreg: '*' } })
    super(project, `${name}-${crypto.randomUUID()}`, { 'package.json': manifest })
    this.#runtime = installRuntime(name)
    this.#command = name === 'deno' ? 'npm:mpreg' : `${project}/node_modules/mpreg/bin/mpreg`
    cpSync(new URL('programs', import.meta.url), this.folder, { recursive: true })
  }

  override run(args: readonly string[], env = {}) {
    return super.run([...this.#runtime.args, ...args], { ...QUIET, ...env }, this.#runtime.program)
  }

  mpreg(...args: readonly string[]) {
    return this.run([this.#command, ...args])
  }

  /** Starts a program. Disposing of it kills it. */
  launch(file: string, env = {}) {
    const child = spawn(this.#runtime.program, [...this.#runtime.args, file], {
      cwd: this.folder,
      env: { HOME: process.env.HOME, ...QUIET, ...env },
    })
    const exitCode = once(child, 'close').then(([code]) => code as number | null)
    const stderr = text(child.stderr)
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
    return {
      exitCode,
      stderr,
      async line(): Promise<string> {
        const { done, value } = await lines.next()
        if (done) throw new Error(`${file} has ended: ${await stderr}`)
        return value
      },
      async [Symbol.asyncDispose]() {
        child.kill('SIGKILL')
        await exitCode
      },
    }
  }
}
