/**
 * Checks that the samples in the guides run and print what the guides say they print. Another test
 * compiles them against the packed package.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { GUIDES, samplesOf } from '../../support/guide-samples.ts'

const GUIDE_URL = 'ws://127.0.0.1:7400'
const run = promisify(execFile)

/**
 * A script that runs all samples in one process, guide by guide and starting with the node guide,
 * and prints what each sample logged.
 */
const runner = `
import { readFileSync, writeFileSync } from 'node:fs'
import { format } from 'node:util'
const outputs = {}
const print = console.log
for (const files of JSON.parse(process.argv[2])) {
  let url = ''
  for (const file of files) {
    outputs[file] = ''
    console.log = (...values) => { outputs[file] += format(...values) + '\\n' }
    const copy = './' + file.replace('/', '/run-')
    writeFileSync(copy, readFileSync(file, 'utf8').replaceAll('${GUIDE_URL}', url).replace('port: 7400', 'port: 0'))
    try {
      await import(copy)
    } catch (error) {
      outputs[file] += error.stack
    }
    if (url !== '') outputs[file] = outputs[file].replaceAll(url, '${GUIDE_URL}')
    else if (outputs[file].startsWith('ws://')) url = outputs[file].trim()
  }
}
print(JSON.stringify(outputs))
process.exit()
`

const guides = GUIDES.map((guide) => ({ guide, samples: samplesOf(guide) }))
const placeOf = (guide: string, file: string) => `${guide.replace(/\W/g, '-')}/${file}`
let folder: string
let outputs: Readonly<Record<string, string>>

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'mpreg-guide-'))
  const mpreg = path.join(folder, 'node_modules', 'mpreg')
  mkdirSync(mpreg, { recursive: true })
  symlinkSync(path.join(root, 'src'), path.join(mpreg, 'src'))
  symlinkSync(path.join(root, 'node_modules', 'zod'), path.join(folder, 'node_modules', 'zod'))
  const exports = {
    '.': './src/index.ts',
    './client': './src/client-node.ts',
    './testing': './src/testing.ts',
  }
  writeFileSync(
    path.join(mpreg, 'package.json'),
    JSON.stringify({ name: 'mpreg', type: 'module', exports }),
  )
  writeFileSync(path.join(folder, 'package.json'), JSON.stringify({ type: 'module' }))
  writeFileSync(path.join(folder, 'runner.js'), runner)
  for (const { guide, samples } of guides) {
    mkdirSync(path.join(folder, placeOf(guide, '')))
    for (const { file, source } of samples)
      writeFileSync(path.join(folder, placeOf(guide, file)), source)
  }
  const places = guides.map(({ guide, samples }) => samples.map(({ file }) => placeOf(guide, file)))
  const { stdout } = await run(process.execPath, ['runner.js', JSON.stringify(places)], {
    cwd: folder,
  })
  outputs = JSON.parse(stdout)
})

afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe.each(guides)('the samples of $guide', ({ guide, samples }) => {
  // A first sample without output starts the node that the other samples use.
  const printing = samples.filter(({ output }, index) => index > 0 || output !== '')

  it.for(printing)('print what the guide says: $title', ({ file, output }) => {
    expect(output).not.toBe('')
    expect(outputs[placeOf(guide, file)]).toBe(output)
  })
})
