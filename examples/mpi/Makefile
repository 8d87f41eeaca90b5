pi: pi.c
	mpicc -O2 -o pi pi.c -lm

.PHONY: run
run: pi
	mpirun ./pi
