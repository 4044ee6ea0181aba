/** An installed application with its database, and the processes that run it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { root } from '../../scripts/bootstrap.mjs'
import { installCached, installPackage } from '../../test/tooling/tools/installed-tools.ts'
import type { Application, Ask } from './application.ts'

const AGENT = {
  '@opentelemetry/api': '1.10.0',
  '@opentelemetry/auto-instrumentations-node': '0.85.0',
}
const START_MS_MAX = 240_000
const END_MS_MAX = 30_000

export interface Answer {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

export class Project {
  readonly application: Application
  readonly folder: string
  readonly #serverUrl: string
  readonly #children = new Set<ChildProcess>()
  #databases = 0

  constructor(application: Application, serverUrl: string) {
    const { dependencies } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'))
    const packages = { ...dependencies, ...AGENT, ...application.packages }
    const installed = installCached(`mpreg-application-${application.name}`, packages)
    installPackage(installed)
    this.application = application
    this.folder = path.join(installed, 'project')
    this.#serverUrl = serverUrl
    rmSync(this.folder, { recursive: true, force: true })
    for (const [name, text] of Object.entries(application.files)) {
      mkdirSync(path.dirname(path.join(this.folder, name)), { recursive: true })
      writeFileSync(path.join(this.folder, name), text)
    }
  }

  /** Creates the database from which each server gets a copy. */
  async seed(): Promise<void> {
    const { name, seedRequests, seedSql } = this.application
    await runSql(this.#serverUrl, `CREATE DATABASE ${name}`)
    const server = await this.start(this.#urlOf(name), [], { FIRST_START: 'true' })
    for (const ask of seedRequests) await server.ask(ask)
    await server.end('SIGKILL')
    await runSql(this.#urlOf(name), `${seedSql}; ANALYZE`)
  }

  async copyDatabase(): Promise<string> {
    const copy = `${this.application.name}_${++this.#databases}`
    await runSql(this.#serverUrl, `CREATE DATABASE ${copy} TEMPLATE ${this.application.name}`)
    return this.#urlOf(copy)
  }

  async start(database: string, preload: readonly string[], variables = {}): Promise<Server> {
    const { args, environment, ready } = this.application
    const port = await freePort()
    const own = { NODE_ENV: 'production', PORT: String(port), APP_DATABASE: database }
    const child = spawn(process.execPath, [...preload, ...args], {
      cwd: this.folder,
      env: { PATH: process.env.PATH, ...own, ...environment, ...variables },
    })
    this.#children.add(child)
    const server = new Server(this.application, child, port)
    for (const untilMs = performance.now() + START_MS_MAX; ; await sleep(250)) {
      const answer = await server.ask(ready).catch(() => undefined)
      if (answer?.status === 200 && !/null}}|"errors"|:\[\]}}}/.test(answer.body)) return server
      if (child.exitCode !== null || performance.now() > untilMs)
        throw new Error(`${args[0]} has not started: ${answer?.body}\n${server.output}`)
    }
  }

  close(): void {
    for (const child of this.#children) child.kill('SIGKILL')
  }

  #urlOf(database: string): string {
    return new URL(`/${database}`, this.#serverUrl).href
  }
}

export class Server {
  readonly pid: number
  /** The end of what the process has printed. */
  output = ''
  readonly #application: Application
  readonly #child: ChildProcess
  readonly #port: number

  constructor(application: Application, child: ChildProcess, port: number) {
    this.pid = child.pid as number
    this.#application = application
    this.#child = child
    this.#port = port
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (text) => {
        this.output = `${this.output}${text}`.slice(-4_000)
      })
  }

  async ask({ body, path: target }: Ask): Promise<Answer> {
    const origin = `http://127.0.0.1:${this.#port}`
    const response = await fetch(`${origin}${target}`, {
      headers: { 'content-type': 'application/json', ...this.#application.headers },
      signal: AbortSignal.timeout(60_000),
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    const { headers, status } = response
    return { status, headers: Object.fromEntries(headers), body: await response.text() }
  }

  /** Returns how the process has ended. */
  async end(signal: NodeJS.Signals): Promise<string> {
    const exited = once(this.#child, 'exit')
    this.#child.kill(signal)
    const ending = await Promise.race([exited, sleep(END_MS_MAX, undefined, { ref: false })])
    this.#child.kill('SIGKILL')
    return ending === undefined ? 'no end' : (ending[1] ?? `exit code ${ending[0]}`)
  }
}

export async function runSql(url: string, sql: string): Promise<void> {
  const client = new Client({ connectionString: url })
  await client.connect()
  await client.query(sql).finally(() => client.end())
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}
