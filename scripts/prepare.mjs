/**
 * npm runs this script after installing in a checkout and after packing it. In both cases the
 * script makes code in the checkout import the sources. npm also runs it before packing the
 * checkout, either for `npm pack` or for another project that installs it from git or from a
 * folder. In that case the script builds the compiled files.
 *
 * npm shows a warning to users who install a tarball that has a `prepare` script. That line is
 * therefore removed from package.json while npm packs, and `postpack` restores it.
 */
import { appendFileSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { importSources, root, runSource } from './bootstrap.mjs'

const MANIFEST = path.join(root, 'package.json')
const PREPARE = /^ *"prepare": .*\r?\n/m
const POSTPACK = /^( *)"postpack": ("[^"]+").*?(\r?\n)/m

const {
  npm_command: command,
  npm_config_local_prefix: project = '.',
  npm_lifecycle_event: event,
  // For a git URL, npm first runs an install in its own clone with this variable set, and then
  // packs the clone.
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
  await runSource(path.join(root, 'scripts', 'build.ts'), [])
  if (packs && !process.exitCode) editManifest((text) => text.replace(PREPARE, ''))
} else importSources()

/** @param {(text: string) => string} edit */
function editManifest(edit) {
  writeFileSync(MANIFEST, edit(readFileSync(MANIFEST, 'utf8')))
}

/**
 * Tells the user that the package is being built. npm hides the output of a dependency's scripts,
 * so when this package is a dependency, the message is written directly to the terminal.
 */
function announceBuild() {
  const line = 'mpreg: building the package from its sources, which takes about a minute …'
  if (isOwnProject && !isClone) {
    console.error(line)
    return
  }
  try {
    // The `r+` flag prevents a regular file from being created if the device does not exist.
    appendFileSync(process.platform === 'win32' ? '\\\\.\\CONOUT$' : '/dev/tty', `\r${line}\n`, {
      flag: 'r+',
    })
  } catch {
    console.error(line)
  }
}
