import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'

const WATCH = new URL('../../../src/observe/recording/drivers/watch-drivers.ts', import.meta.url)
const TRAPS = 'new Proxy({}, { get: (_, trap) => () => { console.log(trap); throw new Error() } })'
/** The application's own modules, which have the file names of drivers. */
const FILES = {
  'client.js': "require('./cycle'); exports.isLoaded = true",
  'cycle.js': "require('./client')",
  'pool.js': `module.exports = new Proxy(function () {}, ${TRAPS})`,
  'connection.js': `module.exports = Object.setPrototypeOf(() => {}, new Proxy({}, ${TRAPS}))`,
  'Redis.js': `module.exports = function () {}; module.exports.prototype = new Proxy({}, ${TRAPS})`,
  'main.mjs': `
    import { createRequire } from 'node:module'
    import { watchDrivers } from '${WATCH}'
    const stop = watchDrivers({})
    for (const id of ['./client', './pool', './connection', './Redis']) createRequire(import.meta.url)(id)
    stop()
    watchDrivers({})`,
}

it('looks for drivers without a warning, an error or a call of a proxy', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-modules-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text)
  const output = await promisify(execFile)(process.execPath, [join(folder, 'main.mjs')])
  expect(output).toEqual({ stdout: '', stderr: '' })
}, 60_000)
