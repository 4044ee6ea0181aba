/**
 * Ends the program with one sentence on a Node.js that is too old. Each entry of the package
 * imports this first.
 *
 * Node.js parses and links all static imports before it runs any of them. So these must do with the
 * syntax and the built-in modules of Node.js 18, and take newer members from the module's default
 * export; test/tooling/old-node.long.test.ts checks that. A top-level `await` would avoid this, and
 * break `require('mpreg')`.
 */
const { version, versions } = process
const [major = 0, minor = 0] = versions.node.split('.').map(Number)
/** As `engines` in package.json. Release 23 lacks parts of `node:sqlite` that 22.18 has. */
const isSupported = major >= 24 || (major === 22 && minor >= 18)

if (!isSupported && versions.bun === undefined && versions.deno === undefined) {
  console.error(
    `mpreg: needs Node.js 22.18 or a later 22, or 24 and later, and this is ${version}: install one from nodejs.org, or run 'npm install node@24' in your project and start with node_modules/.bin/node`,
  )
  process.exit(1)
}

export {}
