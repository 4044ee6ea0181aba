/**
 * Runs commands of an earlier release one after another in one process, since most of what a short
 * command costs is to load its modules. Its arguments are the URL of the release's `cli/main.js`
 * and a list of commands as JSON. After the output of each command comes a line with its exit code.
 */
const [entry, list = '[]'] = process.argv.slice(2)
const commands = (JSON.parse(list) as string[][]).entries()
let isRunning = false

function startNext(): void {
  const { done, value } = commands.next()
  isRunning = done !== true
  process.exitCode = undefined
  if (value === undefined) return
  const [index, args] = value
  process.argv = [process.execPath, 'mpreg', ...args]
  // Under a name of its own the module runs again.
  void import(`${entry}?command=${index}`)
}

// A command has ended when nothing of it is left to do.
process.on('beforeExit', () => {
  if (!isRunning) return
  process.stdout.write(`exit code ${process.exitCode ?? 0}\n`)
  startNext()
})
startNext()
