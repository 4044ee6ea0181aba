/**
 * `node scripts/build-release.ts VERSION FOLDER` builds the package of an earlier release from its
 * commit. Tests that need the same release at the same time wait for one build.
 */
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { checkOutRelease } from '../test/releases/releases.ts'
import { withLock } from './bootstrap.mjs'
import { skipTypeCheck } from './skip-type-check.ts'

function build(version: string, folder: string): void {
  const checkout = mkdtempSync(path.join(tmpdir(), 'mpreg-release-'))
  try {
    checkOutRelease(version, checkout)
    const { files } = setVersion(checkout, version)
    skipTypeCheck(checkout)
    execFileSync(process.execPath, ['scripts/build.ts'], { cwd: checkout })
    publish(checkout, ['package.json', ...files], folder)
  } finally {
    rmSync(checkout, { recursive: true, force: true })
  }
}

/** A release's commit may still carry its development version. Returns the manifest. */
function setVersion(checkout: string, version: string): { readonly files: readonly string[] } {
  const manifest = JSON.parse(readFileSync(path.join(checkout, 'package.json'), 'utf8'))
  writeFileSync(path.join(checkout, 'package.json'), JSON.stringify({ ...manifest, version }))
  for (const name of globSync('src/**/software-version.ts', { cwd: checkout })) {
    const file = path.join(checkout, name)
    writeFileSync(file, readFileSync(file, 'utf8').replace(`'${manifest.version}'`, `'${version}'`))
  }
  return manifest
}

/** Renaming makes the whole package appear at once to tests that run in parallel. */
function publish(checkout: string, names: readonly string[], folder: string): void {
  const unfinished = mkdtempSync(`${folder}-`)
  for (const name of names)
    cpSync(path.join(checkout, name), path.join(unfinished, name), { recursive: true })
  renameSync(unfinished, folder)
}

const [version = '', folder = ''] = process.argv.slice(2)
mkdirSync(path.dirname(folder), { recursive: true })
await withLock(`${folder}.lock`, async () => {
  if (!existsSync(folder)) build(version, folder)
})
