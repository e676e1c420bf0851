// Puts the first difference into the middle of the window, and steps from one difference to the next.
const stops = [...document.querySelectorAll('.stop')];
const counter = document.querySelector('output');
let current = 0;

function go(index) {
  stops[current].classList.remove('current');
  current = Math.max(0, Math.min(stops.length - 1, index));
  stops[current].classList.add('current');
  counter.textContent = `${current + 1} of ${stops.length}`;
}

function show(index) {
  go(index);
  stops[current].scrollIntoView({ block: 'center' });
}

// After the reader has scrolled away from the current difference, steps begin at the middle of the window.
function step(direction) {
  const top = (stop) => stop.getBoundingClientRect().top;
  if (top(stops[current]) > 0 && top(stops[current]) < innerHeight) return show(current + direction);
  const above = stops.filter((stop) => top(stop) < innerHeight / 2).length;
  show(direction > 0 ? above : above - 1);
}

if (stops.length > 0) {
  document.getElementById('steps').hidden = false;
  document.getElementById('previous').onclick = () => step(-1);
  document.getElementById('next').onclick = () => step(1);
  document.querySelector('a[href="#first"]').onclick = (event) => {
    event.preventDefault();
    show(0);
  };
  addEventListener('keydown', (event) => {
    const direction = { n: 1, p: -1 }[event.key];
    if (direction && !event.ctrlKey && !event.metaKey && !event.altKey) step(direction);
  });
  (location.hash ? go : show)(0);
}
