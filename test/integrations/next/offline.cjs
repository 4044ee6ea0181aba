// `next dev` looks for newer versions of itself, and has no option to turn that off.
const { fetch } = globalThis
globalThis.fetch = (target, options) =>
  /^https:/.test(target.url ?? target)
    ? Promise.reject(new Error('the test is offline'))
    : fetch(target, options)
