/** Memoizes a pure function's most recent call. This pays off because consecutive messages often have the same timestamp or error to convert. */
export function rememberingLast<Argument extends string | number | object, Result>(
  convert: (argument: Argument) => Result,
): (argument: Argument) => Result {
  let last: { argument: Argument; result: Result } | undefined;
  return (argument) => {
    if (last?.argument !== argument) last = { argument, result: convert(argument) };
    return last.result;
  };
}

/** Memoizes a function, and starts over once it has `limit` results. Omit the limit only for a small set of arguments, such as within one batch. */
export function rememberingAll<Argument extends string | number | object, Result extends string | boolean | object>(
  convert: (argument: Argument) => Result,
  limit = Infinity,
): (argument: Argument) => Result {
  const results = new Map<Argument, Result>();
  return (argument) => {
    let result = results.get(argument);
    if (result !== undefined) return result;
    if (results.size >= limit) results.clear();
    result = convert(argument);
    results.set(argument, result);
    return result;
  };
}
