/**
 * Exits with a one-sentence error if the Node.js version is too old. Every entry point of the
 * package imports this file first.
 *
 * Node.js parses and links all static imports before it runs any of them. All statically imported
 * files must therefore use only the syntax and built-in modules of Node.js 18, and reach newer
 * members through a module's default export. test/tooling/old-node.long.test.ts checks this. A
 * top-level `await` would remove the restriction, but it would break `require('mpreg')`.
 */
const { version, versions } = process
const [major = 0, minor = 0] = versions.node.split('.').map(Number)
/**
 * This matches `engines` in package.json. Node.js 23 lacks parts of `node:sqlite` that 22.18 has.
 */
const isSupported = major >= 24 || (major === 22 && minor >= 18)

if (!isSupported && versions.bun === undefined && versions.deno === undefined) {
  console.error(
    `mpreg: needs Node.js 22.18 or a later 22, or 24 and later, and this is ${version}: install one from nodejs.org, or run 'npm install node@24' in your project and start with node_modules/.bin/node`,
  )
  process.exit(1)
}

export {}
