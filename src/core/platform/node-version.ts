/**
 * Exits with a one-sentence error if the Node.js version is too old. Every entry point of the
 * package imports this file first.
 *
 * The package's entry points are CommonJS, so this file runs before the others are parsed. Only it
 * and the entry points themselves must be in a syntax that an older Node.js understands.
 * test/tooling/old-node.long.test.ts checks this.
 */
const { version, versions } = process
/** This matches `engines` in package.json. */
const MAJOR_MIN = 26
const isNode = versions.bun === undefined && versions.deno === undefined

if (isNode && Number.parseInt(versions.node, 10) < MAJOR_MIN) {
  console.error(
    `mpreg: needs Node.js ${MAJOR_MIN} or later, but this is ${version}: install it from nodejs.org`,
  )
  process.exit(1)
}

export {}
