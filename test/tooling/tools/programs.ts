/** The small applications that the tests run in each tool, and the helpers that run them. */
import { execFile, spawn } from 'node:child_process'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { root } from '../../../scripts/bootstrap.mjs'

const SECRET = 'a secret that is long enough for HS256'

function signedLogin(): string {
  const claims = { sub: 'ada', exp: Math.floor(Date.now() / 1000) + 3600 }
  const parts = [{ alg: 'HS256' }, claims].map((part) => Buffer.from(JSON.stringify(part)))
  const signed = parts.map((part) => part.toString('base64url')).join('.')
  return `${signed}.${createHmac('sha256', SECRET).update(signed).digest('base64url')}`
}

/**
 * A function that uses the parts of a node that are loaded on demand: SQLite in its thread, queues,
 * signed logins and the dashboard. It needs `mpreg` and `client`, the two entry points.
 */
export const SHOP = `
async function shop() {
  const node = await mpreg.createNode({ logLevel: 'CRITICAL', persistenceConfig: { mode: 'sqlite', dataDir: 'data' } })
  node.register('price', (item) => item.length * 25)
  await node.start()
  const server = process.getBuiltinModule('node:http').createServer()
  try {
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
    node.attach(server, { path: '/live', jwt: { secret: '${SECRET}', grant: () => ({ call: ['price'] }) } })
    await node.declareQueue('orders', { maxRetries: 0 })
    node.consume('orders', ({ payload }) => {
      if (payload === 'stone') throw new Error('not for sale')
      return { shipped: payload }
    })
    const user = await client.connect({ url: 'ws://127.0.0.1:' + server.address().port + '/live', authToken: '${signedLogin()}' })
    const buyer = await client.connect(node.url)
    const failing = await node.submit('orders', 'stone')
    const seen = {
      price: await user.call('price', 'fig'),
      job: await (await buyer.submit('orders', 'fig')).result(),
      isOwnClass: await failing.result().catch((error) => error instanceof client.JobFailedError),
      page: (await fetch(node.monitoringUrl + '/ui/')).headers.get('content-type'),
    }
    await Promise.all([buyer.close(), user.close()])
    return seen
  } finally {
    await node.stop()
    server.close()
  }
}
`
export const SHOP_RESULT = {
  price: 75,
  job: { shipped: 'fig' },
  isOwnClass: true,
  page: 'text/html; charset=utf-8',
}
export const IMPORTS = "import * as mpreg from 'mpreg'\nimport * as client from 'mpreg/client'\n"
export const REQUIRES = "const mpreg = require('mpreg')\nconst client = require('mpreg/client')\n"
export const PRINTS_SHOP = `${SHOP}\nshop().then((seen) => console.log(JSON.stringify(seen)))\n`

/**
 * Returns the files of the guides to tools and to serverless functions. Each sample names its file
 * in its first line.
 */
export function guideFiles(...names: readonly string[]): Record<string, string> {
  const text = ['tooling', 'serverless']
    .map((guide) => readFileSync(path.join(root, `docs/reference/${guide}.md`), 'utf8'))
    .join('')
  const samples = text.matchAll(/^```jsx?\n\/\/ (\S+)\n(.*?)^```$/gms)
  const all = new Map(Array.from(samples, ([, name, source]) => [name, source]))
  return Object.fromEntries(names.map((name) => [name, all.get(name) as string]))
}

/** A folder with its own package.json, inside a project that has the package installed. */
export class Application {
  readonly folder: string

  constructor(project: string, name: string, files: Readonly<Record<string, string>>) {
    this.folder = path.join(project, 'applications', name)
    rmSync(this.folder, { recursive: true, force: true })
    this.write({ 'package.json': '{}', ...files })
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(path.dirname(path.join(this.folder, name)), { recursive: true })
      writeFileSync(path.join(this.folder, name), text)
    }
  }

  /** Runs a program to its end. If it fails, the error includes both of its outputs. */
  run(args: readonly string[], env = {}, program = process.execPath) {
    return promisify(execFile)(program, args, this.#options(env)).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`)
    })
  }

  /** Starts a server in a process group of its own, and resolves when it has printed `sign`. */
  async start(args: readonly string[], sign: RegExp, env = {}, stopSignal = 'SIGKILL') {
    const child = spawn(process.execPath, args, { ...this.#options(env), detached: true })
    const closed = once(child, 'close')
    let output = ''
    await new Promise<void>((resolve, reject) => {
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk) => {
          output += chunk
          if (sign.test(output)) resolve()
        })
      void closed.then(() => reject(new Error(`the server ended: ${output}`)))
    })
    return {
      output: () => output,
      async [Symbol.asyncDispose]() {
        if (child.exitCode === null) process.kill(-(child.pid as number), stopSignal)
        await closed
      },
    }
  }

  /** The variables of the test runner are left out, because the tools would act on them. */
  #options(env: Readonly<Record<string, string>>) {
    const PATH = `${path.dirname(process.execPath)}${path.delimiter}${process.env.PATH}`
    const { HOME, TMPDIR } = process.env
    return { cwd: this.folder, env: { HOME, TMPDIR, PATH, NO_COLOR: '1', ...env } }
  }
}
