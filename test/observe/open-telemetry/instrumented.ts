/** Runs the programs of this folder among the third-party packages that they use. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'vitest'
import { installCached } from '../../tooling/tools/installed-tools.ts'

const PACKAGES = {
  '@apollo/server': '5.5.5',
  '@opentelemetry/api': '1.10.0',
  '@opentelemetry/context-async-hooks': '3.2.0',
  '@opentelemetry/instrumentation-dns': '0.70.0',
  '@opentelemetry/instrumentation-fs': '0.46.0',
  '@opentelemetry/instrumentation-graphql': '0.75.0',
  '@opentelemetry/instrumentation-http': '0.303.0',
  '@opentelemetry/instrumentation-knex': '0.71.0',
  '@opentelemetry/instrumentation-net': '0.71.0',
  '@opentelemetry/instrumentation-pg': '0.80.0',
  '@opentelemetry/instrumentation-undici': '0.37.0',
  '@opentelemetry/sdk-trace': '3.2.0',
  '@trpc/server': '11.37.7',
  // The instrumentation does not support graphql 17, which Apollo Server 6 needs.
  graphql: '16.16.0',
  'graphql-yoga': '6.2.1',
  knex: '3.3.0',
  pg: '8.23.1',
  sequelize: '6.37.8',
}

export const installPackages = (): string => installCached('mpreg-test-instrumentations', PACKAGES)

interface Launch {
  /** The text of a file that Node.js loads before the program. */
  readonly preload?: string | undefined
  /** The program finds them in its first argument, beside the URL of the sources. */
  readonly options?: object
}

/** Starts a program, and resolves when it has sent its first message. */
export async function launch<Message>(
  { onTestFinished }: Pick<TestContext, 'onTestFinished'>,
  program: string,
  { options, preload = '' }: Launch = {},
) {
  const folder = mkdtempSync(join(installPackages(), 'run-'))
  copyFileSync(join(import.meta.dirname, program), join(folder, program))
  writeFileSync(join(folder, 'otel.cjs'), preload)
  const sources = new URL('../../../src/', import.meta.url).href
  const args = ['--require', './otel.cjs', program, JSON.stringify({ ...options, sources })]
  const child = spawn(process.execPath, args, {
    cwd: folder,
    stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
  })
  let log = ''
  child.stderr?.on('data', (part) => (log += part))
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await exited
    rmSync(folder, { recursive: true, force: true })
  })
  const next = <T>(): Promise<T> =>
    Promise.race([
      once(child, 'message').then(([message]) => message as T),
      exited.then(() => Promise.reject(new Error(`the program has ended: ${log}`))),
    ])
  return {
    first: await next<Message>(),
    log: () => log,
    /** Sends a message, and resolves with the next one of the program. */
    ask<T>(message: string): Promise<T> {
      child.send(message)
      return next<T>()
    },
  }
}
