/** The package as it would be published from these sources, installed in a temporary project. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { root } from '../../scripts/bootstrap.mjs'
import { skipTypeCheck } from '../../scripts/skip-type-check.ts'

export interface PackedProject {
  /** The copy of the checkout that was packed. */
  readonly checkout: string
  /** The folder of an ES module project that has `mpreg` in its node_modules. */
  readonly folder: string
  readonly tarball: string
  remove(): void
}

const PACKED_FROM = [
  'src',
  'ui',
  'scripts',
  'bin',
  'docs',
  'examples',
  'skills',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
]
const PAGES = ['README.md', 'LICENSE', 'CHANGELOG.md', 'SECURITY.md', 'llms.txt']

/**
 * Packs a copy of the checkout, because packing replaces the `dist` folder that other tests may be
 * using. The copy uses the dependencies of the checkout, so no network access is needed.
 */
export function packCheckout(): PackedProject {
  const base = mkdtempSync(path.join(tmpdir(), 'mpreg-packed-'))
  const checkout = path.join(base, 'checkout')
  for (const name of [...PACKED_FROM, ...PAGES])
    cpSync(path.join(root, name), path.join(checkout, name), { recursive: true })
  skipTypeCheck(checkout)
  const dependencies = path.join(root, 'node_modules')
  symlinkSync(dependencies, path.join(checkout, 'node_modules'), 'junction')
  const env = {
    ...process.env,
    PATH: `${path.dirname(process.execPath)}${path.delimiter}${process.env.PATH}`,
  }
  const packed = execFileSync('npm', ['pack', '--json', '--pack-destination', base], {
    cwd: checkout,
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const [name] = /mpreg-[^"]+\.tgz/.exec(packed) ?? ['']
  const tarball = path.join(base, name)

  // Node.js finds the package in the project, and the package's dependencies in the parent folder.
  symlinkSync(dependencies, path.join(base, 'node_modules'), 'junction')
  const folder = path.join(base, 'project')
  const installed = path.join(folder, 'node_modules', 'mpreg')
  mkdirSync(installed, { recursive: true })
  writeFileSync(path.join(folder, 'package.json'), '{ "type": "module" }')
  execFileSync('tar', ['-xzf', tarball, '-C', installed, '--strip-components=1'])
  return { checkout, folder, tarball, remove: () => rmSync(base, { recursive: true, force: true }) }
}
