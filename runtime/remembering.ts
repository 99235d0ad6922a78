/**
 * Wraps a pure function so that it is not called again for the same argument as last time. Consecutive messages often have the same time or
 * the same error, and converting one takes a microsecond or more.
 */
export function rememberingLast<Argument extends string | number | object, Result>(
  convert: (argument: Argument) => Result,
): (argument: Argument) => Result {
  let last: { argument: Argument; result: Result } | undefined;
  return (argument) => {
    if (last?.argument !== argument) last = { argument, result: convert(argument) };
    return last.result;
  };
}

/** Wraps a function so that it is called once for each argument. It forgets nothing, so the arguments must be few, such as those of one batch. */
export function rememberingAll<Argument extends string | number, Result extends string | object>(
  convert: (argument: Argument) => Result,
): (argument: Argument) => Result {
  const results = new Map<Argument, Result>();
  return (argument) => {
    let result = results.get(argument);
    if (result === undefined) results.set(argument, (result = convert(argument)));
    return result;
  };
}
