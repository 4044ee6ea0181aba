/** What a program has loaded of the package when its first job begins. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'

/** The files of the package have no stable names, so a declaration stands for each part. */
const PARTS = {
  rules: 'function createSelfExamination(',
  detectors: 'WorkJudge = class',
  management: 'NodeManagement = class',
  routes: 'function allRoutes(',
  memory: 'LocalCatalog = class',
  postgres: 'PostgresQueueTables = class',
}

/** The program holds back the timers of a second, so the speed of the machine does not matter. */
const program = (rest: string): string => `
import { readFileSync } from 'node:fs'
import { createRequire, registerHooks } from 'node:module'
const { cache } = createRequire(process.cwd() + '/')
function loaded() {
  const code = Object.keys(cache).map((file) => readFileSync(file, 'utf8')).join()
  return Object.entries(${JSON.stringify(PARTS)}).flatMap(([part, text]) => code.includes(text) ? part : [])
}
const [held, realTimeout] = [[], setTimeout]
globalThis.setTimeout = (run, ms, ...rest) => ms === 1000 ? (held.push(() => run(...rest)), realTimeout(() => {})) : realTimeout(run, ms, ...rest)
const logged = Promise.withResolvers()
const { createNode } = await import('mpreg')
const node = await createNode({ host: '127.0.0.1', port: 0, logLevel: 'ERROR' }, { logSink: logged.resolve })
await node.start()
await node.declareQueue('pages')
node.consume('pages', loaded)
const found = { atJob: await (await node.submit('pages', null)).result() }
${rest}
found.status = (await fetch(node.monitoringUrl + '/readyz')).status
found.atEnd = loaded()
await node.stop()
console.log(JSON.stringify(found))
`

const FAILING_LOAD = `
const hooks = registerHooks({ load() { throw new Error('too many open files') } })
for (const run of held.splice(0)) run()
found.logged = await logged.promise
hooks.deregister()
`

export function describeFirstJob(folder: () => string): void {
  async function run(rest = ''): Promise<unknown> {
    const args = ['--input-type=module', '--eval', program(rest)]
    const options = { cwd: folder(), timeout: 60_000 }
    return JSON.parse((await promisify(execFile)(process.execPath, args, options)).stdout)
  }

  describe('the first job in memory', () => {
    it('begins before the diagnosis is loaded', async () => {
      const atEnd = ['rules', 'detectors', 'management', 'routes', 'memory']
      expect(await run()).toEqual({ atJob: ['memory'], status: 200, atEnd })
    })

    it('is followed by an error if monitoring cannot be loaded, and by another attempt', async () => {
      expect(await run(FAILING_LOAD)).toMatchObject({
        logged: expect.stringMatching(/monitoring could not be loaded.*too many open files/),
        status: 200,
      })
    })
  })
}
