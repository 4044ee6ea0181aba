/**
 * npm runs this after an installation in a checkout and after packing it: programs there import the
 * sources. It also runs it before it packs the checkout, be it for `npm pack` or for another
 * project that installs it from git or from a folder: those get compiled files.
 *
 * npm warns whoever installs a tarball that names a `prepare` script. So that line is taken out of
 * package.json while npm packs, and `postpack` puts it back.
 */
import { appendFileSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { importSources, root } from './bootstrap.mjs'
import { run } from './run.mjs'

const MANIFEST = path.join(root, 'package.json')
const PREPARE = /^ *"prepare": .*\r?\n/m
const POSTPACK = /^( *)"postpack": ("[^"]+").*?(\r?\n)/m

const {
  npm_command: command,
  npm_config_local_prefix: project = '.',
  npm_lifecycle_event: event,
  // For a git URL, npm first installs in a clone of its own, with this variable set, and then packs
  // the clone.
  _PACOTE_NO_PREPARE_: gitUrls,
} = process.env
const isOwnProject = realpathSync(project) === realpathSync(root)
const isClone = isOwnProject && gitUrls !== undefined
const packs = isClone || command === 'pack' || command === 'publish'

if (event === 'postpack') {
  editManifest((text) => text.replace(PREPARE, '').replace(POSTPACK, '$1"prepare": $2,$3$&'))
  importSources()
} else if (packs || !isOwnProject) {
  announceBuild()
  await run([path.join(root, 'scripts', 'build.ts')])
  if (packs && process.exitCode === 0) editManifest((text) => text.replace(PREPARE, ''))
} else importSources()

/** @param {(text: string) => string} edit */
function editManifest(edit) {
  writeFileSync(MANIFEST, edit(readFileSync(MANIFEST, 'utf8')))
}

/**
 * npm hides what the scripts of a dependency print, so for those the line goes to the terminal
 * itself.
 */
function announceBuild() {
  const line = 'mpreg: building the package from its sources, which takes about a minute …'
  if (isOwnProject && !isClone) {
    console.error(line)
    return
  }
  try {
    // Without the flag to create it: where there is no such device, no file takes its place.
    appendFileSync(process.platform === 'win32' ? '\\\\.\\CONOUT$' : '/dev/tty', `\r${line}\n`, {
      flag: 'r+',
    })
  } catch {
    console.error(line)
  }
}
