pi: pi.c
	mpicc -O2 -o pi pi.c -lm

# The program is deleted afterward, because it suits only the machine that built it.
.PHONY: run
run: pi
	mpirun ./pi
	rm pi
