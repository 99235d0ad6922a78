// This is a classic script, so it runs before the first paint, even if a module fails to load.

// Applies the saved theme before the first paint. The switch is in view/theme.js.
try {
  const theme = localStorage.getItem(`${location.pathname.replace(/[^/]*$/, '').slice(1)}theme`);
  if (theme === 'light' || theme === 'dark') document.documentElement.dataset.theme = theme;
} catch {
  // Without local storage the page follows the system theme.
}

// Reloads the page if a module fails to load, for example because the network changed; otherwise the page would stay
// empty. Script errors do not bubble, so the listener uses the capture phase.
window.addEventListener(
  'error',
  ({ target }) => {
    if (target instanceof HTMLScriptElement) setTimeout(() => location.reload(), 3_000);
  },
  true,
);
