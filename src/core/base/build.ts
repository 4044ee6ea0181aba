/**
 * Whether this is the copy of the client that browsers get. There, `build.browser.ts` takes the
 * place of this file, and the bundler drops the code that the constant makes unreachable.
 *
 * Use it to leave out what cannot work in a browser, what only pays off at a server's rate of work,
 * and diagnostics for servers. It must never change a result. docs/reference/client.md lists the
 * differences.
 */
export const IS_BROWSER_BUILD: boolean = false
